/** Reads the entries of a folder. A large folder is shown while it arrives. */
import type { IpfsLink, Pin } from '@pinset/interface'
import { useEffect, useRef, useState } from 'preact/hooks'

import { client } from '../../app.ts'
import { useTask } from '../../parts/hooks.ts'
import { compareNames } from '../../text.ts'

/** Each entry needs about 1 kB of memory, and the peer reads one block for it. */
export const MAX_ENTRIES = 100_000
const SHOW_MS = 500

export interface Listing {
  /** Folders first, then by name. */
  readonly entries: readonly IpfsLink[]
  /** `limited`: there are more than `MAX_ENTRIES`. */
  readonly state: 'reading' | 'complete' | 'limited' | 'failed'
  readonly error?: unknown
}

const READING: Listing = { entries: [], state: 'reading' }

/** @param attempt - a listing that has failed, or still waits for its first entry, is read again when this changes. */
export function useListing(cid: Pin['cid'], path: string, attempt: string): Listing {
  const key = `${cid.toString()}/${path}`
  const [found, setFound] = useState({ key, listing: READING })
  const [repeats, setRepeats] = useState(0)

  const last = useRef(attempt)
  useEffect(() => {
    const { state, entries } = found.listing
    const isStuck = state === 'failed' || (state === 'reading' && entries.length === 0)
    if (isStuck && attempt !== last.current) setRepeats(repeats + 1)
    last.current = attempt
  }, [attempt])

  const start = (signal: AbortSignal): void => {
    const show = (listing: Listing): void => {
      if (!signal.aborted) setFound({ key, listing })
    }
    show(READING)
    void read(cid, { path, signal }, show)
  }
  useTask(start, [key, repeats])

  return found.key === key ? found.listing : READING
}

async function read(
  cid: Pin['cid'],
  options: { readonly path: string; readonly signal: AbortSignal },
  show: (listing: Listing) => void,
): Promise<void> {
  const entries: IpfsLink[] = []
  const isFolder = ({ kind }: IpfsLink): number => Number(kind === 'directory')
  const sorted = (): IpfsLink[] => [
    ...entries.sort((a, b) => isFolder(b) - isFolder(a) || compareNames(a.name, b.name)),
  ]

  const timer = setInterval(() => {
    if (entries.length > 0) show({ entries: sorted(), state: 'reading' })
  }, SHOW_MS)
  try {
    for await (const entry of client.list(cid, options)) {
      if (entries.length === MAX_ENTRIES) return show({ entries: sorted(), state: 'limited' })
      entries.push(entry)
    }
    show({ entries: sorted(), state: 'complete' })
  } catch (error) {
    show({ entries: sorted(), state: 'failed', error })
  } finally {
    clearInterval(timer)
  }
}
