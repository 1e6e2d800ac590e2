import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'

import { withReadBuffer } from '../src/index.ts'

const CONTENT = randomBytes(200_000)

/** An accepted socket that receives `CONTENT`. */
async function accept(fits: boolean): Promise<Socket> {
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')

  connect((server.address() as AddressInfo).port, '127.0.0.1').end(CONTENT)
  const [socket] = (await once(server, 'connection')) as [Socket]
  if (!fits) Reflect.set(Reflect.get(socket, '_handle') as object, 'useUserBuffer', undefined)
  return socket
}

describe.each([
  ['with this Node.js', true],
  ['if its patch does not fit', false],
])('withReadBuffer, %s,', (_, fits) => {
  it('passes on all bytes in order, and moves the connection only if the patch fits', async () => {
    const accepted = await accept(fits)
    const chunks: Buffer[] = []
    const socket = withReadBuffer(accepted, {
      buffer: () => Buffer.alloc(3000),
      callback: (length, buffer) => {
        chunks.push(Buffer.from(buffer.subarray(0, length)))
        return true
      },
    })
    await once(socket, 'close')

    expect(socket !== accepted).toBe(fits)
    expect(Buffer.concat(chunks).equals(CONTENT)).toBe(true)
  })

  it('leaves the buffer alone while the reader pauses', async () => {
    const buffer = Buffer.alloc(3000)
    const chunks: Promise<Buffer>[] = []
    const takeLater = async (length: number): Promise<Buffer> => {
      await setImmediate()
      const chunk = Buffer.from(buffer.subarray(0, length))
      socket.resume()
      return chunk
    }
    const socket = withReadBuffer(await accept(fits), {
      buffer,
      callback: (length) => {
        chunks.push(takeLater(length))
        return false
      },
    })
    await once(socket, 'close')

    expect(Buffer.concat(await Promise.all(chunks)).equals(CONTENT)).toBe(true)
  })
})
