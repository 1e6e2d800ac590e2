/** Work that runs while a component is shown. */
import { type Inputs, useEffect, useRef, useState } from 'preact/hooks'

import { pins, session } from '../app.ts'
import { reasonOf } from '../text.ts'
import { repeat, together } from '../together.ts'

/** The signal is aborted when the inputs change, or when the component is removed. */
export function useTask(start: (signal: AbortSignal) => void, inputs: Inputs = []): void {
  useEffect(() => {
    const shown = new AbortController()
    start(shown.signal)
    return () => shown.abort()
  }, inputs)
}

export interface Reading<Value> {
  /** Undefined: not read yet. After an error, the last value stays. */
  readonly value?: Value | undefined
  /** Why the last read has failed. */
  readonly error?: string
  /** Reads again now. */
  readonly refresh: () => void
}

/**
 * Reads a value now, and keeps it up to date.
 *
 * @param options.key - another key means another value.
 * @param options.everyMs - for a value that has no events. Missing: read it again after each change of the pinset.
 */
export function useReading<Value>(
  read: (signal: AbortSignal) => Promise<Value>,
  { key = '', everyMs }: { readonly key?: string; readonly everyMs?: number } = {},
): Reading<Value> {
  const [last, setLast] = useState<Omit<Reading<Value>, 'refresh'> & { readonly key: string }>({ key })
  const readSoon = useRef(() => {})

  // A refused token counts as a wrong guess each time.
  const isLocked = session.isLocked.value
  const follow = (signal: AbortSignal): void => {
    if (isLocked) return

    readSoon.current = together(0, async (limit) => {
      try {
        const value = await read(AbortSignal.any([signal, limit]))
        if (!signal.aborted) setLast({ key, value })
      } catch (error) {
        if (signal.aborted) return
        setLast((old) => ({ key, value: old.key === key ? old.value : undefined, error: reasonOf(error) }))
      }
    })

    readSoon.current()
    if (everyMs === undefined) signal.addEventListener('abort', pins.changes.subscribe(readSoon.current))
    else repeat(everyMs, readSoon.current, signal)
  }

  useTask(follow, [key, isLocked])
  return { ...(last.key === key && last), refresh: () => readSoon.current() }
}
