/** Fetches from gateways that respond well, slowly or with wrong bytes. */
import * as dagCbor from '@ipld/dag-cbor'
import { type Block, carHeader, carSection, cidOf } from '@pinset/dag'
import { fetchPins } from '@pinset/model'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { afterEach, beforeAll, describe, expect, it } from 'vitest'

import { hasTools } from '../../../test/support/tools.ts'
import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { type TestNode, TestNodes, until } from './test-nodes.ts'
import { createCertificate, listen, NOBODY, startServer } from './test-servers.ts'

const leafOf = (bytes: Uint8Array): Block => ({ cid: cidOf(bytes, 'raw', 'sha2-256', 1), bytes })
const leaves = Array.from({ length: 20 }, (_, at) => leafOf(bytesOf(2000, at + 1)))
const links = dagCbor.encode(leaves.map(({ cid }) => cid))
const root: Block = { cid: cidOf(links, 'dag-cbor', 'sha2-256', 1), bytes: links }
const DAG = [root, ...leaves]

const carOf = (blocks: readonly Block[]): Buffer =>
  Buffer.concat([carHeader([root.cid]), ...blocks.flatMap(carSection)])
const isCar = ({ url }: IncomingMessage): boolean => url?.includes('format=car') === true
const blockOf = ({ url }: IncomingMessage): Block | undefined => DAG.find(({ cid }) => url?.includes(cid.toString()))

type Respond = (request: IncomingMessage, res: ServerResponse) => unknown
const honest: Respond = (request, res) => res.end(isCar(request) ? carOf(DAG) : blockOf(request)?.bytes)
const withCar =
  (respond: Respond): Respond =>
  (request, res) =>
    (isCar(request) ? respond : honest)(request, res)

const nodes = new TestNodes()
afterEach(() => nodes.close())

describe.skipIf(!hasTools('openssl'))('a gateway', () => {
  let trusted: string
  beforeAll(() => {
    const before = getCACertificates()
    trusted = createCertificate()
    setDefaultCACertificates([trusted])
    return () => setDefaultCACertificates(before)
  })

  /**
   * The gateway claims to have every block.
   *
   * @returns its address, and its GET requests.
   */
  async function start(respond: Respond, pem = trusted): Promise<{ address: string; requests: IncomingMessage[] }> {
    const requests: IncomingMessage[] = []
    const server = createServer({ key: pem, cert: pem }, (request, res) => {
      if (request.method === 'HEAD') return void res.end()
      requests.push(request)
      respond(request, res)
    })
    return { address: `/dns4/localhost/tcp/${await listen(server)}/https/p2p/${NOBODY}`, requests }
  }

  async function nodeWith({ address }: { readonly address: string }): Promise<TestNode> {
    const node = await nodes.start()
    await node.connect(address)
    return node
  }

  async function expectPin(node: TestNode): Promise<void> {
    await node.pin(root.cid)
    for (const { cid, bytes } of DAG) expect((await node.block(cid, { offline: true })).equals(bytes)).toBe(true)
  }

  it('sends a DAG with two requests', async () => {
    const gateway = await start(honest)
    await expectPin(await nodeWith(gateway))
    expect(gateway.requests.map(isCar)).toEqual([false, true])
  })

  it.each<[string, Respond]>([
    ['is refused', (_, res) => res.writeHead(406).end()],
    ['is no CAR file', (_, res) => res.end('<html>')],
    ['ends early', (_, res) => res.end(carOf(DAG).subarray(0, 20_000))],
    ['has another order', (_, res) => res.end(carOf(DAG.toReversed()))],
  ])('sends single blocks if its CAR response %s', async (_, respond) => {
    await expectPin(await nodeWith(await start(withCar(respond))))
  })

  it('resumes a pin although the gateway serves only the links of blocks that it has just sent', async () => {
    const bytes = dagCbor.encode([root.cid])
    const top: Block = { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
    const levels = [[top], [root], leaves]
    let knownLevels = 1
    const gateway = await start((request, res) => {
      const isAsked = ({ cid }: Block): boolean => request.url?.includes(cid.toString()) === true
      const level = levels.slice(0, knownLevels).findIndex((blocks) => blocks.some(isAsked))
      if (level < 0 || isCar(request)) return res.writeHead(404).end()
      knownLevels = Math.max(knownLevels, level + 2)
      return res.end(levels[level]?.find(isAsked)?.bytes)
    })
    const node = await nodeWith(gateway)
    for (const { cid } of [top, root]) await node.pin(cid, { mode: 'direct' })

    // The gateway restarts.
    knownLevels = 1
    const pin = { cid: top.cid, mode: 'recursive', name: '', origins: [gateway.address] } as const
    const [result] = await fetchPins(node.ipfs, [pin], { signal: AbortSignal.timeout(20_000) })
    expect(result).not.toBeInstanceOf(Error)
  }, 30_000)

  it('cannot store blocks that are not part of the DAG', async () => {
    const foreign = leafOf(bytesOf(100, 1000))
    const node = await nodeWith(await start(withCar((_, res) => res.end(carOf([root, foreign, ...leaves])))))
    await expectPin(node)
    await expect(node.block(foreign.cid, { offline: true })).rejects.toThrow('not found')
  })

  it.each<[string, Respond]>([
    ['alone', (_, res) => res.end('wrong')],
    ['in a CAR file', withCar((_, res) => res.end(carOf([root, { ...must(leaves[0]), bytes: Buffer.from('wrong') }])))],
  ])('is banned for a wrong block %s', async (_, respond) => {
    const liar = await start(respond)
    const node = await nodeWith(liar)
    const pinned = expectPin(node)
    await until(async () => (await node.connect(liar.address).then(String, String)).includes('wrong'))
    await node.connect((await start(honest)).address)
    await pinned
  })

  it('loses its requests to another gateway if it is very slow', async () => {
    const slow = await start((request, res) => {
      if (isCar(request)) {
        res.writeHead(406).end()
      } else if (blockOf(request) === root) {
        honest(request, res)
      } else {
        const timer = setInterval(() => res.write('x'), 100)
        res.on('close', () => clearInterval(timer))
      }
    })
    const node = await nodeWith(slow)
    const pinned = expectPin(node)
    await until(() => slow.requests.length > 2)
    await node.connect((await start(honest)).address)
    await pinned
  })

  it.each(['a redirect', 'a response without end'])('is cut off after %s', async (kind) => {
    let redirected = 0
    const location = await startServer((request, res) =>
      honest(
        request,
        res.on('close', () => {
          redirected += 1
        }),
      ),
    )
    const gateway = await start(({ url }, res) => {
      if (kind === 'a redirect') return res.writeHead(302, { location: `${location}${url}` }).end()
      const write = (): boolean => res.write(Buffer.alloc(1 << 20))
      return res.on('drain', write).emit('drain')
    })
    const node = await nodeWith(gateway)
    const pinned = expectPin(node)
    await until(() => gateway.requests.some(({ socket }) => kind === 'a redirect' || socket.destroyed))
    await node.connect((await start(honest)).address)
    await pinned
    expect(redirected).toBe(0)
  })

  it('needs a trusted certificate for its name', async () => {
    await expect(nodeWith(await start(honest, createCertificate()))).rejects.toThrow('self-signed certificate')
    const address = (await start(honest)).address.replace('/dns4/localhost', '/ip4/127.0.0.1')
    await expect(nodeWith({ address })).rejects.toThrow('does not match certificate')
  })
})
