/** Several clusters can share the libp2p node of a program. Each is a group, and has protocol ids of its own. */
import { InvalidRequestError } from '@pinset/interface'

import { shown } from '../keys.ts'
import type { Protocol } from './network.ts'

/** `auth` is the protocol on which two peers prove the secret. */
export type GroupProtocols = Readonly<Record<Protocol | 'auth', string>>

/**
 * Returns the name of the group, which is `default` unless the program gives another.
 *
 * @throws {InvalidRequestError} when the name cannot be a part of a protocol id.
 */
export function parseGroup(name: unknown = 'default'): string {
  if (typeof name === 'string' && /^[\w.-]{1,64}$/u.test(name)) return name

  throw new InvalidRequestError(
    `"${shown(String(name))}" is not a name of a group; use a string of 1 to 64 letters, digits, ".", "_" or "-"`,
  )
}

export function protocolsOf(group: string): GroupProtocols {
  return {
    auth: `/pinset/${group}/auth/1`,
    raft: `/pinset/${group}/raft/1`,
    snapshot: `/pinset/${group}/snapshot/1`,
    rpc: `/pinset/${group}/rpc/1`,
  }
}
