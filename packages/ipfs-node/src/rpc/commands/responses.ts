import { setTimeout as delay } from 'node:timers/promises'

import type { RpcResponse } from '../command.ts'

const PROGRESS_MS = 500

export const value = (json: unknown): RpcResponse => ({ kind: 'value', value: json })
export const values = (items: AsyncIterable<unknown>): RpcResponse => ({ kind: 'values', values: items })

export const PATHS = { name: 'ipfs-path', count: 'some' } as const

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

export async function* mapped<T>(items: AsyncIterable<T>, change: (item: T) => unknown): AsyncGenerator {
  for await (const item of items) yield change(item)
}

/** Sends `lines` every `PROGRESS_MS` and once after `work`, so that the client sees that the node is alive. */
export async function* whileRunning(work: Promise<unknown>, lines: () => readonly unknown[]): AsyncGenerator {
  const ended = new AbortController()
  const settled = Promise.allSettled([work])
  try {
    while (!(await Promise.race([settled, delay(PROGRESS_MS, false, { signal: ended.signal })]))) yield* lines()
    await work
    yield* lines()
  } finally {
    ended.abort()
  }
}
