/** A Kubo behind a proxy that counts its calls. The proxy runs in this process, so no benchmark counts its CPU. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'

import { TestKubo } from './test-kubo.ts'

export interface CountedKubo {
  readonly kubo: TestKubo
  readonly url: string
  readonly pid: number | undefined
  /** By the name of the call, such as `pin/add`. */
  readonly calls: Map<string, number>
}

export async function startCountedKubo(stack: AsyncDisposableStack): Promise<CountedKubo> {
  const kubo = stack.use(await TestKubo.start())
  const port = Number(new URL(await kubo.url()).port)
  const calls = new Map<string, number>()

  const proxy = createServer({ noDelay: true }, (socket) => {
    pipeline(socket, connect({ host: '127.0.0.1', port, noDelay: true }), socket, () => {})
    socket.on('data', (chunk: Buffer) => {
      for (const [, name = ''] of chunk.toString('latin1').matchAll(/POST \/api\/v0\/([\w/-]+)/gu)) {
        calls.set(name, (calls.get(name) ?? 0) + 1)
      }
    })
  })
  stack.defer(() => void proxy.close())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')

  return { kubo, url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, pid: kubo.pid, calls }
}
