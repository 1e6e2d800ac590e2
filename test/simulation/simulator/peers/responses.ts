/** The result of a call to a peer: a response, an error, or nothing because the process has ended. */
import type { Process } from './process.ts'

export type Reply<Value> =
  | { readonly kind: 'answered'; readonly value: Value }
  | { readonly kind: 'failed'; readonly error: Error }
  /** The process has ended before its response. */
  | { readonly kind: 'gone' }
  /** The peer was not running. */
  | { readonly kind: 'down' }

export function asked<Value, Running>(
  process: Process | null,
  consensus: Running | null,
  call: (consensus: Running) => Promise<Value>,
): Promise<Reply<Value>> {
  if (process === null || consensus === null) {
    return Promise.resolve({ kind: 'down' })
  }
  return new Promise((resolve) => {
    const forget = process.onEnd(() => resolve({ kind: 'gone' }))
    const end = (response: Reply<Value>): void => {
      forget()
      resolve(response)
    }
    process.when(() => {
      call(consensus).then(
        (value) => end({ kind: 'answered', value }),
        (error: unknown) => end({ kind: 'failed', error: error as Error }),
      )
    }, 'clients')
  })
}
