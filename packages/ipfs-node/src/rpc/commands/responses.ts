import { setTimeout as delay } from 'node:timers/promises'

import type { RpcResponse } from '../command.ts'

const PROGRESS_MS = 500

export const value = (json: unknown): RpcResponse => ({ kind: 'value', value: json })
export const values = (items: AsyncIterable<unknown>): RpcResponse => ({ kind: 'values', values: items })

export const PATH = { name: 'ipfs-path', count: 'one' } as const
export const PATHS = { name: 'ipfs-path', count: 'some' } as const

export async function* once<T>(item: T): AsyncGenerator<T> {
  yield item
}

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

/** Yields the items that `work` passes to `emit`. Ends after `work`, even if the consumer has stopped reading. */
export async function* emitted<T>(work: (emit: (item: T) => void) => Promise<void>): AsyncGenerator<T> {
  const items: T[] = []
  const state = { isDone: false, wake: Promise.withResolvers<void>() }
  const working = work((item) => {
    items.push(item)
    state.wake.resolve()
  }).finally(() => {
    state.isDone = true
    state.wake.resolve()
  })
  working.catch(() => {}) // the error is thrown below
  try {
    for (;;) {
      await state.wake.promise
      state.wake = Promise.withResolvers()
      yield* items.splice(0)
      if (state.isDone && items.length === 0) break
    }
    await working
  } finally {
    await working.catch(() => {})
  }
}
