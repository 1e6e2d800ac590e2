/**
 * A separate process that sends requests to peers of Pinset or IPFS Cluster, and to members of etcd, like other
 * programs do.
 */
import { GrpcConnection, HttpConnection } from './connections.ts'
import { putRequest, rangeRequest } from './etcd-requests.ts'
import { serveRuns, type Work } from './load-process.ts'
import { cidOfNumber, KNOWN } from './pins.ts'

/** Callers on one HTTP/2 connection. */
const CALLERS_PER_CONNECTION = 16

serveRuns<Buffer>(async ({ work, callers, requests, first }) => {
  if (work.kind === 'pin' || work.kind === 'read') {
    // This comes first, because a server closes a connection that stays silent.
    const all = prepared(work, requests, (number) => httpRequest(work, first + number))
    const connections = await Promise.all(Array.from({ length: callers }, () => HttpConnection.open(work.port)))
    return {
      prepared: all,
      send: (caller, request, responded) => connections[caller]?.send(request, responded),
      end: () => connections.forEach((connection) => connection.close()),
    }
  }
  const path = work.kind === 'etcd put' ? '/etcdserverpb.KV/Put' : '/etcdserverpb.KV/Range'
  const connections = await Promise.all(
    Array.from({ length: Math.ceil(callers / CALLERS_PER_CONNECTION) }, () => GrpcConnection.open(work.port, path)),
  )
  return {
    prepared: prepared(work, requests, (number) => etcdRequest(work, first + number)),
    send: (caller, request, responded) => connections[caller % connections.length]?.send(request, responded),
    end: () => connections.forEach((connection) => connection.close()),
  }
})

/** Reads use a few pins again and again. */
function prepared({ kind }: Work, requests: number, make: (number: number) => Buffer): readonly Buffer[] {
  if (kind === 'pin' || kind === 'etcd put') return Array.from({ length: requests }, (_, number) => make(number))
  const known = Array.from({ length: KNOWN }, (_, number) => make(number))
  return Array.from({ length: requests / KNOWN }, () => known).flat()
}

function httpRequest(work: Work, number: number): Buffer {
  const cid = cidOfNumber(number, work.content).toString()
  const query = work.isPublic === true ? '?visibility=public' : ''
  const line = work.kind === 'pin' ? `POST /pins/${cid}${query}` : `GET /allocations/${cid}?consistency=linearizable`
  const length = work.kind === 'pin' ? 'Content-Length: 0\r\n' : ''
  return Buffer.from(`${line} HTTP/1.1\r\nHost: 127.0.0.1:${work.port}\r\n${length}\r\n`)
}

function etcdRequest({ kind, content }: Work, number: number): Buffer {
  return (kind === 'etcd put' ? putRequest : rangeRequest)(cidOfNumber(number, content))
}
