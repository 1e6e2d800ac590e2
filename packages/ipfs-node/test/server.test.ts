import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterEach, expect, it } from 'vitest'

import { TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

it('refuses HTTP/1.0, which has no trailers for late errors', async () => {
  const node = await nodes.start()
  const cid = await node.add('a file')
  const socket = connect(Number(new URL(node.url).port), '127.0.0.1')
  socket.write(`POST /api/v0/pin/add?progress=true&arg=${cid} HTTP/1.0\r\n\r\n`)
  expect(await text(socket)).toMatch(/^HTTP\/1\.1 505 .*use HTTP\/1\.1/su)
})
