/** `--if-newest`: lets two deployments notice each other. */
import type { ListedRequest } from '@pinset/client'
import { cidFromText } from '@pinset/endpoints'
import { ADMIN_OWNER, UNKNOWN_SOURCE } from '@pinset/interface'
import { ownerToName } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { CommandError, EXIT } from '../command-error.ts'
import { dateText, versionText } from '../output/format.ts'
import { parsing } from './arguments.ts'
import type { Flags } from './flags.ts'
import type { PinNames } from './pin-names.ts'

/** Commander cannot store null, so the value for a name without versions is `none`. */
const newestCid = parsing((text) => (text === 'none' ? text : cidFromText(text)))

export const IF_NEWEST_OPTION = {
  '--if-newest <cid>': {
    about: 'add the version only if the newest one has this CID; none: only if the name is new',
    parse: newestCid,
  },
} as const

export type IfNewestFlags = Flags<typeof IF_NEWEST_OPTION>

/** Returns the condition for the client: a CID, null for "no version yet", or undefined without the flag. */
export function ifNewestOf({ ifNewest }: IfNewestFlags): CID | null | undefined {
  return ifNewest === 'none' ? null : ifNewest
}

/**
 * Runs a write that may have the condition, and returns its result.
 *
 * @throws {CommandError} when the name has another newest version. The message says who has added it.
 */
export async function explainingConflict<Value>(
  names: PinNames,
  name: string,
  flags: IfNewestFlags,
  write: () => Promise<Value>,
): Promise<Value> {
  try {
    return await write()
  } catch (error) {
    const isConflict = (error as { readonly code?: string }).code === 'ERR_CONFLICT'
    if (!isConflict || flags.ifNewest === undefined) throw error

    const [newest] = await names.requests({ name, owner: await names.owner(), limit: 1 })
    const present = newest?.cid.toString() ?? 'none'
    if (present === flags.ifNewest.toString()) throw error

    const reason = newest === undefined ? `${name} has no version` : movedText(newest)
    throw new CommandError(`no version was added, because ${reason}. To go on from there, use --if-newest ${present}`, {
      cause: error,
      exitCode: EXIT.refused,
    })
  }
}

function movedText(newest: ListedRequest): string {
  const { owner, name, cid, createdMs, source } = newest
  const who = owner === ADMIN_OWNER ? 'an administrator' : ownerToName(owner)
  const details = [
    versionText(newest),
    `${dateText(createdMs)} UTC`,
    ...(source === UNKNOWN_SOURCE ? [] : [`source ${source}`]),
  ]
  return `${who} has moved ${name} to ${cid.toString()} (${details.join(', ')})`
}
