/** A DNS server and a server of IPNS records on loopback, and keys that sign records. */
import { generateKeyPair } from '@libp2p/crypto/keys'
import { type Answer, decode, encode, RECURSION_AVAILABLE } from 'dns-packet'
import { createIPNSRecordWithExpiration, marshalIPNSRecord } from 'ipns'
import { base36 } from 'multiformats/bases/base36'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'

export interface DnsServer extends Disposable {
  /** For the setting `ipfs.dns`. */
  readonly address: string
  /** DNS over HTTP, for `DNS.Resolvers` of Kubo. */
  readonly url: string
  /** The TXT records of each host, such as `_dnslink.example.org`. A record may have several strings. */
  readonly records: Map<string, readonly (string | string[])[] | 'fails'>
}

export interface RecordServer extends Disposable {
  /** Of a routing server, and of a gateway without blocks. */
  readonly url: string
  /** By the names of their keys. */
  readonly records: Map<string, Uint8Array>
  requests: number
  /** Respond with the status 503. */
  isDown: boolean
}

export interface NameKey {
  /** `k51…` */
  readonly name: string
  /** @param options.expires - in RFC 3339. */
  sign(value: string, sequence: number, options?: { expires?: string; v1Compatible?: boolean }): Promise<Uint8Array>
}

const SERVFAIL = 2
const NXDOMAIN = 3

export async function createNameKey(): Promise<NameKey> {
  const key = await generateKeyPair('Ed25519')
  return {
    name: key.publicKey.toCID().toString(base36),
    sign: async (value, sequence, { expires = '2200-01-01T00:00:00Z', v1Compatible = true } = {}) =>
      marshalIPNSRecord(await createIPNSRecordWithExpiration(key, value, sequence, expires, { v1Compatible })),
  }
}

export async function startDnsServer(): Promise<DnsServer> {
  const records: DnsServer['records'] = new Map()
  const respond = (query: Buffer): Buffer => {
    const { id, questions = [] } = decode(query)
    const name = questions[0]?.name ?? ''
    const found = records.get(name.toLowerCase())
    const head = { type: 'response', id, questions } as const
    if (typeof found !== 'object') return encode({ ...head, flags: found === 'fails' ? SERVFAIL : NXDOMAIN })
    const answers = found.map((data): Answer => ({ type: 'TXT', name, ttl: 300, data }))
    return encode({ ...head, flags: RECURSION_AVAILABLE, answers })
  }
  const socket = createSocket('udp4', (query, { port, address }) => socket.send(respond(query), port, address))
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  const http = await serve((request, response) => {
    response.setHeader('content-type', 'application/dns-message')
    void buffer(request).then((query) => response.end(respond(query)))
  })
  const close = (): void => void socket.close(http[Symbol.dispose])
  return { address: `127.0.0.1:${socket.address().port}`, url: http.url, records, [Symbol.dispose]: close }
}

/** Unlike a Kubo, this server also sends old and invalid records. */
export async function startRecordServer(): Promise<RecordServer> {
  const state = { records: new Map<string, Uint8Array>(), requests: 0, isDown: false }
  const http = await serve(({ url = '' }, response) => {
    state.requests += 1
    const record = state.records.get(/\/ipns\/(\w+)/u.exec(url)?.[1] ?? '')
    if (state.isDown || record === undefined) response.writeHead(state.isDown ? 503 : 404).end()
    else response.setHeader('content-type', 'application/vnd.ipfs.ipns-record').end(record)
  })
  return Object.assign(state, http)
}

async function serve(listener: RequestListener): Promise<Disposable & { readonly url: string }> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() }
}
