#!/bin/sh
# @helia/car 6.0.5. Needs Node.js 26.
#
# `UnixFSExporter` with `offset` and `length` leaves out the data if the file has two levels, and the range is not below its first link. It compares the
# range with positions that begin at 0 in each block. The export ends without an error. The export also reads all blocks, whether or not its consumer takes them.
#
# Output seen:
#   bytes 110 to 119: root, first, leaf 1
#   bytes 510 to 519: root, second
#   the consumer has taken 3 chunks, and the export has read 11 of 11 blocks
set -eu
script=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --ignore-scripts --prefix . @helia/car@6.0.5
cat >range.mjs <<'END'
import { car, UnixFSExporter } from '@helia/car'
import { CarBlockIterator } from '@ipld/car'
import * as dagPb from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'
import { setTimeout } from 'node:timers/promises'

const blocks = new Map()
async function put(name, codec, bytes) {
  const cid = CID.createV1(codec.code, await sha256.digest(bytes))
  blocks.set(String(cid), { name, bytes })
  return cid
}
function file(name, parts, size) {
  const Data = new UnixFS({ type: 'file', blockSizes: parts.map(() => size) }).marshal()
  return put(name, dagPb, dagPb.encode({ Data, Links: parts.map((Hash) => ({ Hash })) }))
}
const leaves = await Promise.all(Array.from({ length: 8 }, (_, n) => put(`leaf ${n}`, raw, Buffer.alloc(100, n))))
const root = await file('root', [await file('first', leaves.slice(0, 4), 100n), await file('second', leaves.slice(4), 100n)], 400n)

let reads = 0
const exporter = car({
  blockstore: {
    async *get(cid) {
      reads += 1
      yield blocks.get(String(cid)).bytes
    },
  },
  getCodec: (code) => (code === raw.code ? raw : dagPb),
  logger: { forComponent: () => ({ error() {}, trace() {} }) },
})
for (const offset of [110, 510]) {
  const chunks = exporter.export(root, { exporter: new UnixFSExporter({ offset, length: 10 }) })
  const names = []
  for await (const { cid } of await CarBlockIterator.fromIterable(chunks)) names.push(blocks.get(String(cid)).name)
  console.log(`bytes ${offset} to ${offset + 9}: ${names.join(', ')}`)
}
reads = 0
const chunks = exporter.export(root)
for (let taken = 0; taken < 3; taken += 1) await chunks.next()
await setTimeout(2000)
console.log(`the consumer has taken 3 chunks, and the export has read ${reads} of ${blocks.size} blocks`)
END
node range.mjs | tee output
sed -n 's/^#   //p' "$script" | diff - output
