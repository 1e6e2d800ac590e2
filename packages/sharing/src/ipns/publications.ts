/** Begins and ends the publications of IPNS names. */
import { LIST_NAME, type NewPublication, type PublicationResult, type PublicationStatus } from '@pinset/endpoints'
import {
  type AbortOptions,
  ADMIN_OWNER,
  INTERNAL_OWNER,
  InvalidRequestError,
  NotFoundError,
  RefusedError,
  UNNAMED,
  type WriteOptions,
  type Written,
} from '@pinset/interface'
import { parseKey } from '@pinset/model'

import type { FeatureCaller, KnownRecord, PeerParts } from '../feature.ts'
import { checkPublishable, makePublic } from '../versions/make-public.ts'
import { createKey, keyToName } from './keys.ts'
import { PUBLICATION_EXTENSION, PUBLICATION_LIMITS, PUBLICATIONS, type StoredPublication } from './publication-table.ts'
import type { Publisher } from './publisher.ts'

type PublicationsComponents = Pick<PeerParts, 'cluster' | 'consensus' | 'despiteHold' | 'gate'>

/** The writes throw the same errors as `PinLog.logPin`. */
export class Publications {
  readonly #peer: PublicationsComponents
  readonly #publisher: Publisher

  constructor(peer: PublicationsComponents, publisher: Publisher) {
    this.#peer = peer
    this.#publisher = publisher
  }

  /** Returns all publications, sorted by name. Reads only memory. */
  list(): readonly PublicationStatus[] {
    const all = [...this.#peer.consensus.allApplied(PUBLICATIONS).values()].sort((a, b) => (a.name < b.name ? -1 : 1))
    return all.map((each) => this.#publisher.describe(each))
  }

  /**
   * Returns a publication with its private key, even if another peer has just added it. Needs a quorum.
   *
   * @throws {NotFoundError} when the IPNS name is not published.
   */
  async find(ipnsName: string, { signal }: AbortOptions): Promise<StoredPublication> {
    const { consensus } = this.#peer
    await consensus.waitForSync({ signal })

    const found = consensus.all(PUBLICATIONS).get(parseKey(ipnsName) ?? '')
    if (found !== undefined) return found
    throw new NotFoundError('this IPNS name is not published; `pinset publish` lists the names')
  }

  /** Returns the record of an IPNS name, or an empty list if it is not published or may be outdated. */
  findRecords(ipnsName: string): readonly KnownRecord[] {
    const found = this.#peer.consensus.all(PUBLICATIONS).get(ipnsName)
    if (found === undefined || this.#publisher.mayBeOutdated(found)) return []
    return [{ owner: found.owner, name: found.name, bytes: found.record, expiresMs: found.expiresMs }]
  }

  /**
   * Publishes a name, and makes its newest version public, as `Domains.publish` does. A repeated call sends the record
   * again.
   *
   * @returns the status of the publication, and a revision that includes it.
   * @throws {InvalidRequestError} when the key is malformed, or the request is neither for a name nor for the list.
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the key publishes another name, or there are too many publications.
   * @throws {OnHoldError} when the cluster is on hold.
   */
  async add(given: NewPublication, options: Pick<WriteOptions, 'actor' | 'signal'>): Promise<PublicationResult> {
    const { consensus } = this.#peer
    const { isList = false, allowSecrets } = given
    const { owner = isList ? INTERNAL_OWNER : ADMIN_OWNER, name = isList ? LIST_NAME : UNNAMED } = given
    if (name === UNNAMED || isList !== (owner === INTERNAL_OWNER) || isList !== (name === LIST_NAME)) {
      throw new InvalidRequestError(`publish either a name other than ${LIST_NAME}, or the list of pins with --pinset`)
    }
    if (!isList) await checkPublishable(this.#peer, { owner, name, allowSecrets }, options)

    const all = consensus.allApplied(PUBLICATIONS)
    const present = [...all.values()].find((each) => each.owner === owner && each.name === name)
    const privateKey = given.privateKey ?? present?.privateKey ?? (await createKey())
    const ipnsName = await keyToName(privateKey)

    const { maxPublications: max } = PUBLICATION_LIMITS
    const counted = consensus.allApplied(PUBLICATIONS)
    if (!counted.has(ipnsName) && counted.size >= max) {
      throw new RefusedError(`the cluster has the maximum of ${max} IPNS names; end one with \`pinset unpublish\``)
    }

    // The key comes first, so that a refused call makes nothing public.
    const change = { kind: 'add', ipnsName, owner, name, isList, privateKey, epoch: consensus.status().epoch } as const
    const { outcome } = await consensus.logChange(PUBLICATION_EXTENSION, change, options)
    if (outcome.kind === 'refused') throw new RefusedError(outcome.reason)

    if (!isList) await makePublic(this.#peer, { owner, name, allowSecrets }, options)
    const signed = (await this.#publisher.sign(ipnsName, options)) ?? (await this.find(ipnsName, options))
    return { publication: this.#publisher.describe(signed), revision: consensus.status().appliedIndex }
  }

  /**
   * Ends a publication and deletes its key. The versions stay.
   *
   * @returns the revision of the removal.
   * @throws {RefusedError} when `deleteKey` is not set.
   * @throws {NotFoundError} when the IPNS name is not published.
   */
  async remove(
    text: string,
    { deleteKey }: { readonly deleteKey?: boolean | undefined },
    call: FeatureCaller,
  ): Promise<Written> {
    const options = { signal: call.signal }
    const { ipnsName } = await this.find(text, options)
    if (deleteKey !== true) {
      throw new RefusedError(
        'nothing was changed: this deletes the key of the IPNS name for ever; add --export-key FILE, or --delete-key',
      )
    }
    return await this.#peer.despiteHold(call).logChange(PUBLICATION_EXTENSION, { kind: 'remove', ipnsName }, options)
  }
}
