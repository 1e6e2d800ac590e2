/**
 * Remembers how far the log was when this peer last heard from each member. A member cannot have fetched a pin that came later.
 *
 * A file keeps this for silent members across restarts. Without the file, a member counts as seen at the start of this peer.
 */
import { Worker } from '@pinset/dag'
import type { AbortOptions, Consensus, Dialer, Logger, PeerId, Rpc, Startable } from '@pinset/interface'
import type { KeyValueEnvironment } from '@pinset/storage'
import * as z from 'zod'

import { askMembers } from '../rpc/ask-members.ts'
import { LAST_SEEN } from '../rpc/methods.ts'

const FILE = 'last-seen.json'
const SAMPLE_PAUSE_MS = 50
/** After this time without a message, the file gets an entry for a member. */
const SILENT_MS = 2_000

const storedPositions = z.record(z.string(), z.int().min(0))

export interface LastSeenComponents {
  readonly consensus: Pick<Consensus, 'peers'> & { lastIndex(): number }
  readonly dialer: Pick<Dialer, 'sinceHeardMs'>
  readonly rpc: Pick<Rpc, 'handle'>
  readonly environment: Pick<KeyValueEnvironment, 'readFile' | 'writeFile'>
  readonly logger: Logger
}

export class LastSeen implements Startable {
  readonly #components: LastSeenComponents
  readonly #sampler: Worker
  #positions: ReadonlyMap<string, number> = new Map()
  #sampledMs = performance.now()
  #savedText = '{}'
  #saving: Promise<void> | null = null
  #end: () => void = () => {}

  constructor(components: LastSeenComponents) {
    this.#components = components
    this.#sampler = new Worker({ task: 'note the last contacts', logger: components.logger }, async () => {
      this.#sample()
      return SAMPLE_PAUSE_MS
    })
  }

  async start(): Promise<void> {
    const { environment, rpc } = this.#components
    try {
      const content = await environment.readFile(FILE)
      if (content !== null) this.#savedText = new TextDecoder().decode(content)
      this.#positions = new Map(Object.entries(storedPositions.parse(JSON.parse(this.#savedText))))
    } catch (err) {
      this.#components.logger.debug('The file with the last contacts cannot be read', { err })
    }
    await this.#sampler.start()
    this.#end = rpc.handle(LAST_SEEN, async ({ peerId }) => {
      this.#sample()
      return this.#positions.get(peerId) ?? this.#components.consensus.lastIndex()
    })
  }

  async stop(): Promise<void> {
    this.#end()
    await this.#sampler.stop()
    await this.#saving
    await this.#save([...this.#positions])
  }

  #sample(): void {
    const { consensus, dialer } = this.#components
    const nowMs = performance.now()
    const present = consensus.lastIndex()
    const positions = new Map<string, number>()
    const silent: [string, number][] = []
    for (const { peerId } of consensus.peers().membership.members) {
      const sinceMs = dialer.sinceHeardMs(peerId) ?? Infinity
      const position = sinceMs <= nowMs - this.#sampledMs ? present : (this.#positions.get(peerId) ?? present)
      positions.set(peerId, position)
      if (sinceMs > SILENT_MS) silent.push([peerId, position])
    }
    this.#positions = positions
    this.#sampledMs = nowMs
    this.#saving ??= this.#save(silent).finally(() => (this.#saving = null))
  }

  async #save(positions: readonly (readonly [string, number])[]): Promise<void> {
    const text = JSON.stringify(Object.fromEntries(positions))
    if (text === this.#savedText) return
    this.#savedText = text
    try {
      await this.#components.environment.writeFile(FILE, new TextEncoder().encode(text))
    } catch (err) {
      this.#components.logger.debug('The file with the last contacts cannot be written', { err })
    }
  }
}

/**
 * How far the log was when any other member last heard from this one. Null: not known.
 *
 * A majority of the voters must respond. Then one of them was running whenever there was a leader that could send entries to this member.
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
