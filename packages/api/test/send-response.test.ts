import { REST, type RouteDefinition } from '@pinset/endpoints'
import { silentLogger } from '@pinset/interface'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'

import { send, until } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { isWindows } from '../../../test/support/tools.ts'
import type { ApiResponse } from '../src/endpoint.ts'
import { createServer } from '../src/server/create-server.ts'

const { cluster } = await shareCluster()

/** Starts a server with the one endpoint `POST /`. */
async function serve(stream: NonNullable<RouteDefinition['stream']>, handle: () => ApiResponse) {
  const warnings: string[] = []
  const route: RouteDefinition = { ...REST.pinMany, path: '/', stream, response: { kind: 'empty' } }
  const api = createServer(
    { endpoints: [{ route, handle }], setting: '', failure: ({ status }) => ({ status, json: {} }) },
    { cluster, logger: { ...silentLogger, warn: (text: string) => void warnings.push(text) } },
    { port: 0, stopGraceMs: 50 },
  )
  onTestFinished(() => api.stop())
  return { ...(await api.start()), warnings }
}

it.skipIf(isWindows).each([
  ['list', 'list'],
  ['answer to a complete upload', 'upload'],
] as const)(
  'a long %s waits until its client reads again, also if each turn wrote only a little',
  async (_, stream) => {
    let isRead = false
    let producedBytes = 0
    async function* items(): AsyncGenerator<string> {
      for (let rest = 100; rest > 0; rest -= isRead ? 1 : 0) {
        producedBytes += 20_000
        yield 'x'.repeat(20_000)
        await turn()
      }
    }
    const { url, warnings } = await serve(stream, () => ({ kind: 'lines', items: items() }))
    let response: ServerResponse | undefined
    const onRequest = (message: unknown): void => {
      response = (message as { response: ServerResponse }).response
    }
    subscribe('http.server.request.start', onRequest)
    onTestFinished(() => void unsubscribe('http.server.request.start', onRequest))
    const socket = connect(Number(new URL(url).port), '127.0.0.1')
    socket.write('POST / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n')

    await until(() => (response?.writableLength ?? 0) > 65_536)
    for (let turns = 100; turns > 0; turns -= 1) await turn()
    const unreadBytes = response?.writableLength ?? 0
    const bufferedBytes = producedBytes - (response?.socket?.bytesWritten ?? 0)
    isRead = true
    let end = ''
    for await (const chunk of socket) end = (end + String(chunk)).slice(-100)

    expect(unreadBytes).toBeLessThan(200_000)
    expect(bufferedBytes).toBeLessThan(200_000)
    expect(warnings).toEqual([])
    expect(end).toMatch(/x"\n.*\r\n0\r\n/su)
  },
)

it.each([
  ['shorter', '9'],
  ['longer', '5'],
])('content that is %s than its announced size never looks complete', async (_, size) => {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (const text of ['1234', '5678']) yield Buffer.from(text)
  }
  const headers = { 'content-length': size }
  const { url, warnings } = await serve('file', () => ({ kind: 'bytes', headers, chunks: chunks() }))
  const response = await send(url, { method: 'POST' }).catch(() => ({ complete: false }))

  expect(response.complete).toBe(false)
  expect(warnings).toHaveLength(1)
})
