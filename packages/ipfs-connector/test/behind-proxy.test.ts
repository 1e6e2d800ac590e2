/**
 * Kubo reports a late error only in a trailer. A proxy such as nginx drops trailers, and then a response that broke off
 * looks complete.
 */
import { silentLogger } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { KuboConnector } from '../src/index.ts'
import { fetchPin } from './conformance/blocks.ts'
import { read } from './reading.ts'
import { bytesOf, collect, file, must, streamOf } from './samples.ts'

describe.skipIf(!hasKubo)('a Kubo behind a proxy', () => {
  const resources = new AsyncDisposableStack()
  /** The proxy ends the response to this command after this many bytes, without an error. */
  let cut = { command: '', bytes: 0 }
  /** The last whole response to that command. */
  let whole: Buffer = Buffer.alloc(0)
  let ipfs: KuboConnector
  let folder: CID

  const files = () =>
    streamOf([
      { path: 'd' },
      file('d/a', bytesOf(1500, 1)),
      file(`d/${'n'.repeat(120)}`, Buffer.alloc(2048)),
      file('d/z', 'z'),
    ])

  beforeAll(async () => {
    const url = await resources.use(await TestKubo.start()).url()
    const forward = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
      const { method, headers, url: path = '' } = incoming
      const [response] = (await once(incoming.pipe(request(url + path, { method, headers })), 'response')) as [
        IncomingMessage,
      ]
      const body = await buffer(response)
      const isCut = path.startsWith(`/api/v0/${cut.command}?`)
      if (isCut) whole = body
      const { trailer: _trailer, 'content-length': _length, ...kept } = response.headers
      outgoing.writeHead(response.statusCode ?? 502, kept).end(isCut ? body.subarray(0, cut.bytes) : body)
    }
    const proxy = createServer((incoming, outgoing) => void forward(incoming, outgoing))
    await once(resources.use(proxy).listen(0, '127.0.0.1'), 'listening')
    const api = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    ipfs = new KuboConnector({ api, clusterId: () => '0123456789abcdef', logger: silentLogger })
    resources.defer(() => ipfs.stop())
    folder = must((await collect(ipfs.add(files(), { chunker: 'size-1024' }))).at(-1)).cid
    await ipfs.id()
    await fetchPin(ipfs, folder)
  })
  afterAll(() => resources.disposeAsync())
  afterEach(() => {
    cut = { command: '', bytes: 0 }
  })

  const everyStep = (step: number) => (body: Buffer) => [
    ...Array.from({ length: Math.ceil(body.length / step) }, (_, at) => at * step),
    body.length - 1,
  ]
  const lineStarts = (body: Buffer) => [...body.keys()].filter((at) => at === 0 || body[at - 1] === 0x0a)
  const cases: readonly [string, () => Promise<unknown>, (body: Buffer) => number[]][] = [
    ['block/get', () => read(ipfs, folder, '', 'raw'), everyStep(100)],
    ['block/get', () => read(ipfs, folder, 'z'), everyStep(4)],
    ['dag/import', () => collect(ipfs.add(files())), lineStarts],
  ]

  it.each(cases)('fails when the response to %s is incomplete', async (command, call, positions) => {
    cut = { command, bytes: Number.POSITIVE_INFINITY }
    ipfs.forgetBlocks()
    await call()
    for (const bytes of positions(whole)) {
      cut = { command, bytes }
      ipfs.forgetBlocks()
      await expect(call(), `cut after ${bytes} of ${whole.length} bytes`).rejects.toThrow(
        /broke off|not JSON|is damaged/u,
      )
    }
  })

  it('tells pinned from unpinned CIDs in one request', async () => {
    const cid = await ipfs.resolve(`/ipfs/${folder.toString()}/a`)
    const states = await ipfs.findPins([folder, cid, folder])
    expect(states.map((pin) => pin !== undefined)).toEqual([true, false, true])
  })
})
