/** Why the state machine refuses a command. Only the codes are stored, so the texts may change. */
import type { Refusal, RefusalCode, RefusedOutcome } from '@pinset/interface'
import { field, pb } from '@pinset/protocol'

const REASONS = Object.freeze({
  'recursive-to-direct': 'the pin is recursive and cannot become direct; unpin it first',
  'publishes-more':
    'only the first block is public, and this would publish all blocks; make the direct pin private first',
  'publishes-part':
    'this CID has a private recursive pin, so this would publish all blocks; keep the direct pin private',
  'too-many-requests': 'this CID has too many pin requests; remove old versions of it, or use less metadata',
  'is-shard': 'this is a shard of another pin; change that pin instead',
  'shards-everywhere': 'this content is sharded, so no peer keeps all of it; choose a number of copies',
  'shards-on-named-peers':
    'this content needs shards, so it cannot be allocated to named peers; leave out the allocations',
  'shards-lack-peers': 'a list cannot give a sharded pin more copies; change this pin alone',
  'changed-meanwhile': 'somebody else has changed this pin meanwhile',
  'pin-quota':
    'the owner has as many pins as the quota allows; remove pins, or ask an administrator for a higher quota',
  'byte-quota':
    'the pin does not fit into the quota of its owner; remove pins, or ask an administrator for a higher quota',
  denied: 'a deny rule of the cluster blocks this content; ask an administrator',
  'name-conflict': 'the name has settings, or has changed meanwhile',
} satisfies Partial<Record<RefusalCode, string>>)

type PinRefusalCode = keyof typeof REASONS

/** Adds the text for people to a code. */
export function refusalOf(code: PinRefusalCode): Refusal {
  return { code, reason: REASONS[code] }
}

/** The outcome of a command that a rule of the pinset has refused. */
export function refusedBy(code: PinRefusalCode): RefusedOutcome {
  return { kind: 'refused', ...refusalOf(code) }
}

/** A refusal in the row of an idempotency key. */
export const storedRefusal = field.mapped(field.word(pb.RefusalCode), {
  decode: refusalOf,
  encode: ({ code }: Refusal) => code as PinRefusalCode,
})
