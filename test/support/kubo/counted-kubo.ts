/** A Kubo behind a proxy that counts its calls. The proxy runs in this process, so no benchmark counts its CPU. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { Duplex, pipeline } from 'node:stream'

import { TestKubo } from './test-kubo.ts'

export interface CountedKubo {
  readonly kubo: TestKubo
  readonly url: string
  readonly pid: number | undefined
  /** By the name of the call, such as `pin/add`. */
  readonly calls: Map<string, number>
  /** By the name of a call. Kubo gets the call when this step has ended. */
  readonly beforeCall: Map<string, () => Promise<unknown>>
}

export async function startCountedKubo(stack: AsyncDisposableStack): Promise<CountedKubo> {
  const kubo = stack.use(await TestKubo.start())
  const port = Number(new URL(await kubo.url()).port)
  const calls = new Map<string, number>()
  const beforeCall: CountedKubo['beforeCall'] = new Map()

  async function* countCalls(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      for (const [, name = ''] of chunk.toString('latin1').matchAll(/POST \/api\/v0\/([\w/-]+)/gu)) {
        calls.set(name, (calls.get(name) ?? 0) + 1)
        await beforeCall.get(name)?.()
      }
      yield chunk
    }
  }

  const proxy = createServer({ noDelay: true }, (socket) => {
    pipeline(socket, Duplex.from(countCalls), connect({ host: '127.0.0.1', port, noDelay: true }), socket, () => {})
  })
  stack.defer(() => void proxy.close())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')

  return { kubo, url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, pid: kubo.pid, calls, beforeCall }
}
