/** Makes the versions of a name public, for every way to publish it. */
import { noVersion } from '@pinset/catalog'
import {
  type AbortOptions,
  type Cluster,
  type Consensus,
  DEFAULT_PIN_OPTIONS,
  type ListedRequest,
  type OwnedName,
  type PinOptions,
  RefusedError,
} from '@pinset/interface'
import { listRequests } from '@pinset/model'
import type { VisibilityGate } from '@pinset/privacy'

import { isWhole } from './served-versions.ts'

interface Components {
  readonly consensus: Pick<Consensus, 'state'>
  readonly cluster: Pick<Cluster, 'changeRequest'>
  readonly gate: Pick<VisibilityGate, 'admit'>
}

interface NameToPublish extends OwnedName, Pick<PinOptions, 'allowSecrets'> {}

/** Throws what `makePublic` would throw now, and changes nothing. */
export async function checkPublishable(
  { consensus, gate }: Pick<Components, 'consensus' | 'gate'>,
  { owner, name, allowSecrets }: NameToPublish,
  options: AbortOptions,
): Promise<void> {
  for (const { cid } of await versionsToPublish(consensus, { owner, name }, options)) {
    await gate.admit({ ...DEFAULT_PIN_OPTIONS, cid, owner, name, visibility: 'public', allowSecrets }, options)
  }
}

/**
 * Makes the `versionsToPublish` public, also those that somebody adds meanwhile.
 *
 * @returns the revision of the last change. Undefined: they were public.
 * @throws {NotFoundError} when the name has no version.
 * @throws {RefusedError} when the name has no complete version, or a version must not become public.
 */
export async function makePublic(
  { consensus, cluster }: Pick<Components, 'cluster' | 'consensus'>,
  { allowSecrets, ...name }: NameToPublish,
  options: AbortOptions,
): Promise<number | undefined> {
  let revision: number | undefined

  for (;;) {
    const left = await versionsToPublish(consensus, name, options)
    if (left.length === 0) return revision

    for (const { id } of left) {
      const changed = await cluster.changeRequest(id, { visibility: 'public', allowSecrets }, options)
      revision = changed.revision
    }
  }
}

/**
 * The versions that still have to become public: the newest whole version, which is served, and the newest version,
 * which makes the name public.
 *
 * @throws {NotFoundError} when the name has no version.
 * @throws {RefusedError} when it has no complete version.
 */
async function versionsToPublish(
  consensus: Pick<Consensus, 'state'>,
  { owner, name }: OwnedName,
  { signal }: AbortOptions,
): Promise<readonly ListedRequest[]> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  const [settings] = await view.settings([{ owner, name }])
  const isLeft = ({ visibility }: ListedRequest): boolean =>
    visibility !== 'public' || settings?.visibility !== 'public'

  let newest: ListedRequest | undefined
  for await (const version of listRequests(view, { owner, name, signal })) {
    newest ??= version
    if (isWhole(version)) return [...new Set([newest, version])].filter(isLeft)
  }

  if (newest === undefined) throw noVersion(name)
  throw new RefusedError(`${JSON.stringify(name)} has no complete version; add the whole folder first`)
}
