/** Tells people when a pin is not what they may expect. */
import type { DomainStatus, ListedRequest } from '@pinset/client'
import { ALL_PEERS, type GlobalPinInfo, type OwnedName, type Pin, UNNAMED } from '@pinset/interface'
import { awaitsProvenance, ROUTING_IS_OFF, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { identity } from 'multiformats/hashes/identity'

import type { Context } from '../context.ts'
import type { PinFlags } from '../options/arguments.ts'
import { someOf } from '../options/names.ts'
import { commandText, dateText, quoted, replicationText, requestText, versionText } from '../output/format.ts'

/** A CID may have the requests of thousands of owners. */
const MOST_NOTES = 3
const STAYS_PRIVATE =
  'the pin is not public, because it may contain private files; look with `pinset ls` before you use --public'

/** Says that `--allocations` has no effect, if all peers keep the pin. */
export function noteVainAllocations(context: Context, flags: PinFlags, pin: Pin | ListedRequest): void {
  const isForAll =
    'placement' in pin ? pin.placement.kind === 'everywhere' : pin.allocations.length === 0 && pin.isSharded !== true
  if (flags.allocations !== undefined && isForAll) {
    context.note('all peers keep this pin, so --allocations has no effect; to choose some peers, add --replication')
  }
}

/** Says that a pin by CID has not got the visibility that its user may expect. */
export async function notePrivate(context: Context, flags: PinFlags, pin: Pin): Promise<void> {
  if (flags.public === true && awaitsProvenance(pin)) {
    context.note(
      'a peer that does not respond may have this content, so it becomes public only if it arrives from outside; to publish it without a check, add --allow-secrets',
    )
  }
  if (pin.visibility !== 'private') return

  const unasked =
    pin.origins.length > 0 && pin.bytes === undefined ? await describeUnusedOrigins(context, pin) : undefined
  if (unasked !== undefined) {
    context.note(`${unasked}; if the content is public elsewhere, --public --allow-secrets fetches and publishes it`)
  } else if (flags.private !== true && context.isTerminal) {
    context.note('this content may be private, so the pin is private')
  }
}

/** Says why no origin of this private pin is used. Undefined if one is: a Kubo asks origins that are IPFS nodes. */
async function describeUnusedOrigins({ client }: Context, { origins }: Pin): Promise<string | undefined> {
  // The pin is recorded, so a failure of this question must not fail the command.
  const peer = await client.id().catch(() => undefined)
  if (peer?.ipfs?.servesEverybody !== true) return 'the built-in IPFS node asks no origin for a private pin'

  return origins.some((origin) => origin.includes('/p2p/')) ? undefined : 'no peer asks a gateway for a private pin'
}

/** Says why a pin without a visibility is not public, although it has a copy. */
export function noteNotForeign(context: Context, info: GlobalPinInfo): void {
  if (!awaitsProvenance(info) || !context.isTerminal || !info.peers.some(({ status }) => status === 'pinned')) return
  context.note(STAYS_PRIVATE)
}

/** After `--wait`: says that a pin without a visibility has not become public. */
export function noteStaysPrivate(context: Context, written: Pin, info: GlobalPinInfo): void {
  if (!context.isTerminal || containsAll(info.cid)) return
  if (awaitsProvenance(written) && visibilityOf(info) === 'private') context.note(STAYS_PRIVATE)
}

/** Whether a CID contains all its content, so that whoever has the CID needs no peer. */
function containsAll({ code, multihash }: CID): boolean {
  return multihash.code === identity.code && code === raw.code
}

/** Says that this peer will not search for the content of a pin. */
export function noteRoutingOff(context: Context, { needsRouting = false }: GlobalPinInfo): void {
  if (needsRouting && !context.json) context.note(`no peer has a copy yet. ${ROUTING_IS_OFF}`)
}

/**
 * Warns if a permanent pin now expires, and says how to undo that.
 *
 * @param before - includes the request as it was, unless it is new.
 * @param replaced - the requests that `request` has replaced.
 */
export function noteNewExpiry(
  context: Context,
  before: readonly ListedRequest[],
  request: ListedRequest,
  replaced: readonly ListedRequest[] = [],
): void {
  const earlier = [...before.filter(({ id }) => id === request.id), ...replaced]
  const permanent = earlier.find(({ expireAtMs }) => expireAtMs === null)
  if (request.expireAtMs === null || permanent === undefined) return

  const subject = permanent.id === request.id ? versionText(request) : 'the pin of this CID'
  const undo = commandText('pin set --expire-in never', context.options.owner, versionText(request))
  context.note(`${subject} was permanent, and now expires at ${dateText(request.expireAtMs)} UTC; to keep it: ${undo}`)
}

/** Says that a pin without a name is gone, so that the content now depends on this name. */
export function noteReplacedUnnamed(
  context: Context,
  request: ListedRequest,
  replaced: readonly ListedRequest[],
): void {
  if (request.name === UNNAMED || !replaced.some(({ name }) => name === UNNAMED)) return

  context.note(`${versionText(request)} replaces the pin without a name that this CID had`)
}

/**
 * A pin has only the metadata of its command, as in IPFS Cluster. Warns if the name had more metadata for this CID.
 *
 * @param before - some requests from before the command.
 */
export function noteLostMetadata(context: Context, before: readonly ListedRequest[], request: ListedRequest): void {
  const ofName = before.filter(
    ({ cid, owner, name }) => cid.equals(request.cid) && owner === request.owner && name === request.name,
  )
  const newest = ofName.toSorted((a, b) => a.createdMs - b.createdMs).at(-1)
  const lost = Object.entries(newest?.metadata ?? {}).filter(([key]) => !Object.hasOwn(request.metadata, key))
  if (lost.length === 0) return

  const flags = lost.map(([key, value]) => `--metadata ${quoted(`${key}=${value}`)}`).join(' ')
  context.note(
    `${versionText(request)} lacks the metadata that this CID had; to keep it, repeat the command with ${flags}`,
  )
}

/**
 * The strongest request for a CID counts. Names the requests that overrule an option of this command.
 *
 * @param all - the requests for the same CID.
 */
export function noteStronger(
  context: Context,
  flags: PinFlags,
  request: ListedRequest,
  all: readonly ListedRequest[],
): void {
  const notes = all.flatMap((other) => {
    const effects = strongerEffects(flags, request, other).join(', and ')
    return effects ? `${requestText(other, request.owner)} has the same content and still counts: ${effects}` : []
  })
  for (const note of notes.slice(0, MOST_NOTES)) context.note(note)
}

function strongerEffects(flags: PinFlags, request: ListedRequest, other: ListedRequest): readonly string[] {
  const { replicationFactorMin: min, replicationFactorMax: max, expireAtMs } = request
  const wanted = { min: other.replicationFactorMin, max: other.replicationFactorMax }
  const hasFactors = (flags.replication ?? flags.replicationMin ?? flags.replicationMax) !== undefined
  const hasMoreCopies = max !== ALL_PEERS && (wanted.max === ALL_PEERS || wanted.max > max || wanted.min > min)
  const staysLonger = flags.expireIn !== undefined && (other.expireAtMs ?? Infinity) > (expireAtMs ?? Infinity)

  return [
    hasFactors && hasMoreCopies && `it is kept on ${replicationText(wanted)}`,
    staysLonger &&
      (other.expireAtMs === null ? 'it never expires' : `it stays until ${dateText(other.expireAtMs)} UTC`),
    flags.mode === 'direct' && other.mode !== 'direct' && 'it keeps all blocks',
    flags.private === true && visibilityOf(other) === 'public' && 'it is public',
  ].filter((effect) => effect !== false)
}

/** Says what the visitors of these names get now. It never fails, because the command has done its work. */
export async function noteDomains(context: Context, names: readonly OwnedName[]): Promise<void> {
  if (context.json) return

  for (const { owner, name } of new Map(names.map((each) => [`${each.owner}\0${each.name}`, each])).values()) {
    if (name === UNNAMED) continue
    const domains = await Array.fromAsync(context.client.domains({ owner, name })).catch(() => undefined)
    if (domains === undefined) return

    for (const [first, ...others] of Map.groupBy(domains, ({ problem }) => problem).values()) {
      if (first !== undefined) context.note(domainsText(first, others))
    }
  }
}

/**
 * For example `www.example.org serves site@3`.
 *
 * @param others - more domains of the same name.
 */
export function domainsText(first: DomainStatus, others: readonly DomainStatus[] = []): string {
  const { name, served, problem } = first
  const subject = `${someOf([first, ...others].map(({ domain }) => domain)).join(', ')} ${others.length === 0 ? 'serves' : 'serve'}`
  return `${subject} ${served === null ? 'nothing' : versionText({ name, ...served })}${problem && `, because ${problem}`}`
}
