/** Requests to etcd in protobuf. See `rpc.proto` there. */
import type { CID } from 'multiformats/cid'

const VALUE = Buffer.alloc(200, 'v')

export function putRequest(cid: CID): Buffer {
  return Buffer.concat([rangeRequest(cid), bytesField(2, VALUE)])
}

export function rangeRequest(cid: CID): Buffer {
  return bytesField(1, Buffer.from(cid.toString()))
}

/** @param value - shorter than 16 KiB. */
export function bytesField(number: number, value: Buffer): Buffer {
  const length = value.length < 128 ? [value.length] : [(value.length & 127) | 128, value.length >> 7]
  return Buffer.concat([Uint8Array.of((number << 3) | 2, ...length), value])
}
