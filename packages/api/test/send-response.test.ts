import { silentLogger } from '@pinset/interface'
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, it } from 'vitest'

import { sendResponse } from '../src/server/send-response.ts'
import { TimeSlices } from '../src/server/time-slices.ts'

it.each([
  ['list', false],
  ['answer to a complete upload', true],
])('a long %s waits until its client reads again, also if each turn wrote only a little', async (_what, isUpload) => {
  const warnings: string[] = []
  let isRead = false
  async function* items(): AsyncGenerator<string> {
    for (let rest = 100; rest > 0; rest -= isRead ? 1 : 0) {
      yield 'x'.repeat(20_000)
      await turn()
    }
  }
  const server = createServer((request, response) => {
    void sendResponse(
      request,
      response,
      { kind: 'lines', items: items() },
      {
        logger: { ...silentLogger, warn: (text: string) => void warnings.push(text) },
        effect: 'read',
        toJson: (item) => item,
        signal: AbortSignal.timeout(10_000),
        isUpload,
        onBegin: () => {},
        slices: new TimeSlices(),
        slowReaderMs: 2_000,
        heartbeatMs: 10_000,
      },
    )
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const responded = once(server, 'request') as Promise<[unknown, ServerResponse]>
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  socket.write('GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n')

  const [, response] = await responded
  while (response.writableLength <= 65_536) await turn()
  for (let turns = 100; turns > 0; turns -= 1) await turn()
  const unreadBytes = response.writableLength
  isRead = true
  let end = ''
  for await (const chunk of socket) end = (end + String(chunk)).slice(-100)
  server.close()

  expect(unreadBytes).toBeLessThan(200_000)
  expect(warnings).toEqual([])
  expect(end).toMatch(/x"\n.*\r\n0\r\n/su)
})
