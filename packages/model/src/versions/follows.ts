import type { Follow, FollowStatus } from '@pinset/interface'

import { parseContentAddress } from '../parsers/content-address.ts'

/** Whether the source is an IPNS key or a DNSLink domain. Any other source is a list. */
export function followsName({ source }: Pick<Follow, 'source'>): boolean {
  return parseContentAddress(source)?.namespace === 'ipns'
}

/**
 * The owner of the pins of a followed list. No user has a name with a colon, so a source cannot change the pins of
 * anybody else.
 */
export function followOwner({ name }: Pick<Follow, 'name'>): string {
  return `follow:${name}`
}

/** Whether this owner is a result of `followOwner`. */
export function isFollowOwner(owner = ''): boolean {
  return owner.startsWith('follow:')
}

/** A sentence with the last success of a follow, and its problem. */
export function followText(
  { name, lastSuccessMs, problem }: FollowStatus,
  timeText: (timeMs: number) => string,
): string {
  const success = lastSuccessMs === null ? 'no success yet' : `last success: ${timeText(lastSuccessMs)}`
  if (problem !== '') return `the follow ${name} has a problem (${success}): ${problem}`
  return lastSuccessMs === null
    ? `the follow ${name} is reading its source`
    : `the follow ${name} has read its source (${success})`
}
