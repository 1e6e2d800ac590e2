/**
 * Remembers how far the log was when this peer last heard from each member. A member cannot have fetched a pin that
 * came later.
 *
 * A file keeps this for silent members across restarts. Without the file, a member counts as seen at the start of this
 * peer.
 */
import type { AbortOptions, Consensus, Dialer, Member, PeerId, Rpc, Startable } from '@pinset/interface'
import { StateFile, type StateFileComponents } from '@pinset/storage'
import { isDeepStrictEqual } from 'node:util'
import * as z from 'zod'

import { askMembers } from '../calls/ask-members.ts'
import { LAST_SEEN } from '../calls/methods.ts'

/** A tick of Raft takes a sample only if a position has changed, or after this time, to find the silent members. */
const IDLE_PAUSE_MS = 500
/** After this time without a message, the file gets an entry for a member. */
const SILENT_MS = 2_000

export interface LastSeenComponents extends StateFileComponents {
  readonly consensus: Pick<Consensus, 'peers'> & { lastIndex(): number; onTick(listener: () => void): () => void }
  readonly dialer: Pick<Dialer, 'sinceHeardMs'>
  readonly rpc: Pick<Rpc, 'handle'>
}

/** Reads the saved positions, and returns the service that updates them and responds to `LAST_SEEN`. */
export async function watchLastSeen(components: LastSeenComponents): Promise<Startable> {
  const { consensus, dialer, rpc } = components
  const file = new StateFile(components, 'last-seen.json')
  let saved = (await file.read((json) => z.record(z.string(), z.int().min(0)).parse(json))) ?? {}
  let positions = saved
  let sampledMs = performance.now()
  let fullSampleDueMs = 0
  let saving = Promise.resolve()

  const save = (next: typeof saved): Promise<void> => {
    if (!isDeepStrictEqual(next, saved)) {
      saved = next
      saving = file.write(next)
    }
    return saving
  }

  const sample = (): void => {
    const nowMs = performance.now()
    const present = consensus.lastIndex()
    const before = positions

    const silent: typeof saved = {}
    positions = {}
    for (const { peerId } of consensus.peers().membership.members) {
      const sinceMs = dialer.sinceHeardMs(peerId) ?? Infinity
      const position = sinceMs <= nowMs - sampledMs ? present : (before[peerId] ?? present)
      positions[peerId] = position
      if (sinceMs > SILENT_MS) silent[peerId] = position
    }

    sampledMs = nowMs
    fullSampleDueMs = nowMs + IDLE_PAUSE_MS
    void save(silent)
  }

  const sampleIfDue = (): void => {
    const nowMs = performance.now()
    const present = consensus.lastIndex()
    const mayAdvance = ({ peerId }: Member): boolean =>
      positions[peerId] !== present && (dialer.sinceHeardMs(peerId) ?? Infinity) <= nowMs - sampledMs

    if (nowMs >= fullSampleDueMs || consensus.peers().membership.members.some(mayAdvance)) sample()
    else sampledMs = nowMs
  }

  const respond = async ({ peerId }: { readonly peerId: PeerId }): Promise<number> => {
    sample()
    return positions[peerId] ?? consensus.lastIndex()
  }

  const ends: (() => void)[] = []
  return {
    async start() {
      sample()
      ends.push(rpc.handle(LAST_SEEN, respond), consensus.onTick(sampleIfDue))
    },
    async stop() {
      for (const end of ends.splice(0)) end()
      await save(positions)
    },
  }
}

/**
 * How far the log was when any other member last heard from this one. Null: not known.
 *
 * A majority of the voters must respond. Then one of them was running whenever there was a leader that could send
 * entries to this member.
 */
export async function askLastSeen(
  { consensus, rpc }: { readonly consensus: Pick<Consensus, 'peers'>; readonly rpc: Pick<Rpc, 'call'> },
  peerId: PeerId,
  options: AbortOptions,
): Promise<number | null> {
  const { members } = consensus.peers().membership
  const others = members.filter((member) => member.peerId !== peerId)
  const responses = await askMembers(rpc, others, LAST_SEEN, { peerId }, options)

  const voters = members.filter(({ suffrage }) => suffrage === 'voter')
  const responding = others.filter((member, at) => voters.includes(member) && responses[at]?.response !== null)
  if (responding.length <= voters.length / 2) return null
  return Math.max(...responses.flatMap(({ response }) => response ?? []))
}
