/**
 * Renames a name. Each step is one command, so every version has one of the two names at all times. The oldest versions
 * move first. The settings, and all that refers to the name, move with the newest ones. Most names need one step.
 */
import {
  type AbortOptions,
  type ClusterVersions,
  InvalidRequestError,
  type NameSettings,
  NO_SETTINGS,
  PIN_LIMITS,
  type PinsetView,
  RefusedError,
  UNNAMED,
  type WriteOptions,
  type Written,
} from '@pinset/interface'
import { cidKey, isReservedOwner, retryOnConflict } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { reservedOwner } from '../checks/reserved-owners.ts'
import { checkText } from '../checks/validate-pin.ts'
import { countVersions, type ReadName } from './read-name.ts'
import type { VersionComponents } from './request-store.ts'
import { noVersion } from './retention.ts'

/** This many of the longest CIDs fit into a command. */
const CIDS_IN_STEP = 100
/** The CIDs are kept in memory. */
const MAX_CIDS = 100_000

type Target = Parameters<ClusterVersions['rename']>[0]
type Options = Pick<WriteOptions, 'actor' | 'signal'>

interface Plan extends Written {
  /** The newest first. */
  readonly cids: readonly CID[]
  readonly settings: NameSettings | undefined
}

/** See `ClusterVersions.rename`. */
export async function rename(components: VersionComponents, target: Target, options: Options = {}): Promise<Written> {
  const { owner, name, to } = target
  if (isReservedOwner(owner)) throw reservedOwner(owner)
  checkText('the new name', to, PIN_LIMITS.maxNameBytes)
  if (name === UNNAMED || to === UNNAMED || to === name) {
    throw new InvalidRequestError('give the name, and a different new name')
  }

  return await retryOnConflict(async () => move(components, target, await plan(components, target, options), options))
}

/** @throws {RefusedError} when a rename to this name is unfinished, so that the name lacks its settings. */
export async function checkNotRenaming(
  view: PinsetView,
  { owner, name, settings }: ReadName,
  { signal }: AbortOptions,
): Promise<void> {
  const old = settings?.renamedFrom
  if (old === undefined || (await countVersions(view, { owner, name: old }, { signal, limit: 1 })) === 0) return

  throw new RefusedError(`the rename of ${old} to ${name} is unfinished; run \`pinset rename\` again first`)
}

async function plan({ consensus }: VersionComponents, target: Target, { signal }: AbortOptions): Promise<Plan> {
  const { owner, name, to } = target
  await using view = await consensus.state({ consistency: 'linearizable', signal })

  const cids = new Map<string, CID>()
  for await (const { cid } of view.requests({ by: 'name', owner, name }, { signal })) {
    cids.set(cidKey(cid), cid)
    if (cids.size > MAX_CIDS) throw new RefusedError(`${name} has more than ${MAX_CIDS} versions; remove some first`)
  }
  if (cids.size === 0) throw noVersion(name)

  const next = { owner, name: to }
  const [settings, ofNext] = await view.settings([target, next])
  if (ofNext?.renamedFrom !== name && (await countVersions(view, next, { signal, limit: 1 })) > 0) {
    throw new RefusedError(`${JSON.stringify(to)} exists already; choose another name, or rename that one first`)
  }
  return { cids: [...cids.values()], settings, revision: view.revision }
}

/** @returns `'conflict'` if one of the names has changed meanwhile. */
async function move(
  { consensus }: VersionComponents,
  { owner, name, to }: Target,
  { cids, settings, revision: readRevision }: Plan,
  { actor, signal }: Options,
): Promise<Written | 'conflict'> {
  const visibility = settings?.visibility === 'private' ? 'private' : undefined
  const unfinished: NameSettings = { ...NO_SETTINGS, visibility, renamedFrom: name }

  let revision = readRevision
  for (let left = Math.ceil(cids.length / CIDS_IN_STEP); left > 0; left -= 1) {
    const isLast = left === 1
    const step = { owner, name, to, isLast, cids: cids.slice((left - 1) * CIDS_IN_STEP, left * CIDS_IN_STEP) }
    const names = [
      { owner, name, settings, versions: 0 },
      { owner, name: to, settings: isLast ? settings : unfinished, versions: 0 },
    ]

    const written = await consensus.logRename(step, { names, ifNameUnchangedSince: revision, actor, signal })
    if (written.outcome.kind === 'refused') throw new RefusedError(`${name} was not renamed: ${written.outcome.reason}`)
    if (written.outcome.kind === 'conflict') return 'conflict'
    revision = written.revision
  }
  return { revision }
}
