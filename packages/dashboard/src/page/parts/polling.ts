import { useEffect, useRef } from 'preact/hooks'

import { useApp } from '../app.ts'
import { together } from '../together.ts'

const POLL_MS = 3000

/**
 * Keeps something up to date that has no events. `read` runs at once, and then every few seconds while the person can see the component.
 *
 * @returns a function that reads again now.
 */
export function usePolling(read: (signal: AbortSignal) => Promise<void>, everyMs = POLL_MS): () => void {
  const { session } = useApp()
  const readNow = useRef(() => {})
  // A refused token counts as a wrong guess each time.
  const isLocked = session.isLocked.value
  useEffect(() => {
    if (isLocked) return
    const shown = new AbortController()
    readNow.current = together(0, (limit) => read(AbortSignal.any([shown.signal, limit])))
    readNow.current()
    const timer = setInterval(() => document.hidden || readNow.current(), everyMs)
    return () => {
      clearInterval(timer)
      shown.abort()
    }
  }, [isLocked])
  return () => readNow.current()
}
