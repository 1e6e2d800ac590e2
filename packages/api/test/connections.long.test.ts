import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { cidText, json, multipart, send, until } from '../../../test/support/peers/index.ts'
import { hang, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { isWindows } from '../../../test/support/tools.ts'

const shared = await shareCluster()
const { cluster, records, startApi } = shared

describe('connections.ts', () => {
  const occupants: Socket[] = []

  /** A client that never closes its side of the connection. */
  function occupy(url: string, text: string): Socket {
    const socket = connect({ port: Number(new URL(url).port), host: '127.0.0.1', allowHalfOpen: true })
    occupants.push(socket.on('error', () => {}))
    socket.write(text)
    return socket
  }

  const accepted: Socket[] = []
  const onSocket = (message: unknown): void => void accepted.push((message as { socket: Socket }).socket)
  beforeEach(() => {
    accepted.length = 0
    subscribe('net.server.socket', onSocket)
    return () => unsubscribe('net.server.socket', onSocket)
  })

  /** The connections that the API at this URL has not closed yet. */
  function countSockets(url: string): number {
    return accepted.filter(({ destroyed, localPort }) => !destroyed && localPort === Number(new URL(url).port)).length
  }

  afterEach(() => occupants.splice(0).forEach((socket) => socket.destroy()))

  const post = (path: string): string => `POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n`
  const upload = `${post('/add')}Content-Type: multipart/form-data; boundary=b\r\n\r\n`
  const impatient = {
    headersMs: 50,
    lingerMs: 50,
    deadlineMs: 50,
    slowReaderMs: 50,
    maxReaderPauseMs: 50,
    uploadIdleMs: 50,
  }

  it.each([
    ['nothing', '', ''],
    ['half a request', 'GET /health HTTP/1.1\r\nHost: local', ''],
    ['headers byte by byte', 'GET /health HTTP/1.1\r\nX-Long: ', 'x'],
    ['no HTTP', 'nonsense\r\n\r\n', ''],
    ['no body', `${post('/peers')}\r\n`, ''],
    ['a body byte by byte', `${post('/peers')}\r\n`, 'x'],
    ['no body to what does not exist', `${post('/nonsense')}\r\n`, ''],
    ['no upload', upload, ''],
  ])('a client that sends %s and never hangs up loses its connection', async (_what, text, more) => {
    await using fixture = await startApi(impatient)
    const socket = occupy(fixture.url, text)
    const drip = setInterval(() => more !== '' && socket.write(more), 10)
    await new Promise((resolve) => socket.on('end', resolve).on('close', resolve).resume())
    clearInterval(drip)
    await until(() => countSockets(fixture.url) === 0)

    expect(countSockets(fixture.url)).toBe(0)
  })

  it('a request gets its own answer, even if nonsense follows it', async () => {
    await using fixture = await startApi()
    const chunks: string[] = []
    const pin = `POST /pins/${await cidText('a')} HTTP/1.1\r\nHost: localhost\r\n\r\n`
    const socket = occupy(fixture.url, `${pin}nonsense\r\n\r\n`).setEncoding('latin1')
    socket.on('data', (text: string) => chunks.push(text))
    await once(socket, 'end')

    expect((await records()).size).toBe(1)
    expect(chunks.join('')).toMatch(/^HTTP\/1\.1 200 /)
  })

  it.skipIf(isWindows)('a client that never reads its response loses its connection', async () => {
    await using fixture = await startApi(impatient)
    shared.showClusterStatus({ haltedReason: 'more than the system buffers '.repeat(2 ** 20) })
    const socket = occupy(fixture.url, 'GET /cluster HTTP/1.1\r\nHost: localhost\r\n\r\n').pause()
    await until(() => accepted.length > 0)
    await until(() => countSockets(fixture.url) === 0)

    expect(socket.bytesRead).toBe(0)
  })

  it.skipIf(isWindows)('any number of silent clients cannot block the API for others', async () => {
    await using fixture = await startApi({ maxConnections: 4 })
    const { url } = fixture
    const texts = [
      '',
      'GET /health HTTP/1.1\r\n',
      `${post('/peers')}\r\n`,
      'GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n',
    ]
    const sockets = Array.from({ length: 20 }, (_, index) => occupy(url, texts[index % texts.length] ?? ''))
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))

    for (let turn = 0; turn < 10; turn += 1) expect((await send(`${url}/version`)).status).toBe(200)
    for (const socket of occupants) socket.destroy()
    const calls = hang(cluster, 'id')
    const served = [1, 2, 3, 4].map(async () => send(`${url}/id`).catch(() => null))
    await until(() => calls.length === served.length)
    await expect(send(`${url}/health`)).rejects.toThrow(/ECONNRESET|hang up/)
    await fixture.api.stop()
    await Promise.all(served)
  })

  it.skipIf(isWindows)('endless uploads do not block other requests', async () => {
    const uploads = recordCalls(cluster, 'createImportStream')
    await using fixture = await startApi({ maxConcurrentUploads: 1 })
    const { url } = fixture
    occupy(url, `${upload}--b\r\n`)
    await until(() => uploads.length === 1)
    const refused = await send(`${url}/add`, multipart([{ path: 'a', content: 'a' }]))

    expect(refused).toMatchObject({ status: 503, headers: { 'retry-after': '1' } })
    expect(json(refused)['message']).toBe('this peer is already receiving 1 uploads; repeat the request later')
    expect((await send(`${url}/pins/${await cidText('a')}`, { method: 'POST' })).status).toBe(200)
  })
})
