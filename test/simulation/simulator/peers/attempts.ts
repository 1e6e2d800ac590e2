/**
 * Makes one attempt of a client's call, and decides what its result means: done, not done, or unknown.
 *
 * An error counts as "not done" only if it promises that nothing was proposed. All other errors count as unknown.
 */
import type { Consensus, PinLog, PinOptions, PinRecord, PinRequest, WriteOptions } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Reply, Call } from '../../linearizability/history.ts'
import { Violation } from '../invariants/violation.ts'
import type { SimulatedPeer } from './peer.ts'

/** What clients use of a peer. */
export type ApiDefinition = Pick<Consensus & PinLog, 'logPin' | 'logUnpin' | 'find'>

export type Distort = (definition: ApiDefinition) => ApiDefinition

export interface Write {
  readonly cid: CID
  /** Null for an unpin. */
  readonly request: PinRequest | null
  readonly options: WriteOptions
}

export type Attempt =
  | { readonly kind: 'answered'; readonly response: Reply & { readonly revision: number }; readonly timeMs: number }
  | { readonly kind: 'unknown'; readonly detail: string }
  | { readonly kind: 'nothing'; readonly detail: string }

/** A record in a view. */
export interface Look {
  readonly revision: number
  readonly record: PinRecord | null
}

/** Errors that say: nothing was proposed. */
export const harmless: ReadonlySet<string> = new Set([
  'NoLeaderError',
  'OverloadedError',
  'InvalidRequestError',
  'RefusedError',
  'StoppedError',
])

/** The options of a pin in one word; equal for equal options. */
export function contentOf({ mode, metadata, replicationFactorMin, expireAtMs }: PinOptions): string {
  return [
    metadata['text'],
    ...(mode === 'direct' ? ['direct'] : []),
    ...(replicationFactorMin === -1 ? [] : [`min ${replicationFactorMin}`]),
    ...(expireAtMs === null ? [] : [`until ${expireAtMs}`]),
  ].join('/')
}

export function callOf({ request, options }: Write): Call {
  const ifModifiedIndex = options.ifModifiedIndex ?? null
  return request === null
    ? { kind: 'unpin', ifModifiedIndex }
    : { kind: 'pin', content: contentOf(request), mode: request.mode, ifModifiedIndex }
}

/** @param patience - in µs; then the client waits no longer. */
export async function attemptWrite(
  peer: SimulatedPeer,
  { cid, request, options }: Write,
  distort: Distort,
  patience: number | null,
): Promise<Attempt> {
  const impatient = new AbortController()
  const { process } = peer
  if (patience !== null) {
    process?.later(patience, () => impatient.abort(), 'clients')
  }
  const all = { ...options, ...(patience !== null && { signal: impatient.signal }) }
  const said = await peer.ask(async (consensus) => {
    const definition = distort(consensus)
    return request === null ? await definition.logUnpin(cid, all) : await definition.logPin(request, all)
  })
  switch (said.kind) {
    case 'down':
      return { kind: 'nothing', detail: 'down' }
    case 'gone':
      return { kind: 'unknown', detail: 'gone' }
    case 'failed':
      return { kind: harmless.has(said.error.name) ? 'nothing' : 'unknown', detail: said.error.name }
    case 'answered':
      return judge(request, said.value)
  }
}

export async function attemptRead(
  peer: SimulatedPeer,
  cid: CID,
  options: Parameters<ApiDefinition['find']>[1],
  distort: Distort,
): Promise<Look | string> {
  const said = await peer.show(async (consensus): Promise<Look> => {
    const { revision, records } = await distort(consensus).find([cid], options)
    return { revision, record: records[0] ?? null }
  })
  return said.kind === 'answered' ? said.value : said.kind === 'failed' ? said.error.name : said.kind
}

function judge(
  request: PinRequest | null,
  { outcome, revision }: Awaited<ReturnType<ApiDefinition['logPin' | 'logUnpin']>>,
): Attempt {
  const responded = (response: Reply & { readonly revision: number }, timeMs = 0): Attempt => {
    return { kind: 'answered', response, timeMs }
  }
  switch (outcome.kind) {
    case 'pinned': {
      const { pin, changed, modifiedIndex } = outcome
      if (request !== null && contentOf(pin) !== contentOf(request)) {
        throw new Violation('own answer', `asked to pin ${contentOf(request)}, pinned is ${contentOf(pin)}`)
      }
      return responded({ kind: 'pinned', changed, modifiedIndex, revision }, pin.timestampMs)
    }
    case 'unpinned':
      return responded({ kind: 'unpinned', content: contentOf(outcome.pin), revision }, outcome.pin.timestampMs)
    case 'not-pinned':
      return responded({ kind: 'not-pinned', revision })
    case 'conflict':
      return responded({ kind: 'conflict', modifiedIndex: outcome.modifiedIndex, revision })
    case 'expired':
      return { kind: 'nothing', detail: 'expired' }
    case 'refused': {
      const { code, reason } = outcome
      if (code === 'recursive-to-direct') {
        return responded({ kind: 'refused', revision })
      }
      // This refusal does not look at whether an earlier attempt has had an effect.
      if (code !== 'key-ahead') {
        throw new Violation('own answer', `refused at ${revision}: ${reason}`)
      }
      return { kind: 'nothing', detail: `refused: ${reason}` }
    }
  }
}
