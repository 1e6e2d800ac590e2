/** Pins CIDs while a fault happens, and checks that no acknowledged pin is lost. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'

import { cidOf, type SpawnedPeer } from './spawned-cluster.ts'

/** Between two writes. Without it, the writes would take most of the CPU time of a small machine. */
const PAUSE_MS = 20

/**
 * Pins one CID after the other until the signal is aborted.
 *
 * @returns the acknowledged CIDs.
 */
export function streamOfPins(
  peer: SpawnedPeer,
  label: string,
): { readonly acknowledged: string[]; stop(): Promise<void> } {
  const acknowledged: string[] = []
  const going = new AbortController()
  const done = (async () => {
    for (let n = 0; !going.signal.aborted; n += 1) {
      const cid = cidOf(`${label} ${n}`)
      try {
        const response = await peer.fetch(`/pins/${cid}`, { method: 'POST' })
        if (response.ok) acknowledged.push(cid)
        await response.arrayBuffer()
      } catch {
        // The peer may have stopped. A pin without a response was not acknowledged.
      }
      await sleep(PAUSE_MS)
    }
  })()
  return {
    acknowledged,
    stop: async () => {
      going.abort()
      await done
    },
  }
}

export async function expectAllHold(peers: readonly SpawnedPeer[], cids: readonly string[]): Promise<void> {
  for (const peer of peers) {
    const pins = await peer.pins()
    const missing = cids.filter((cid) => !pins.has(cid))
    expect(missing, `acknowledged pins that ${peer.name} has lost`).toEqual([])
  }
}
