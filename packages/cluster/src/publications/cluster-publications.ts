/** Begins and ends the publications of IPNS names. */
import {
  type AbortOptions,
  type Consensus,
  InvalidRequestError,
  LIST_NAME,
  LIST_ROOT_KEY,
  NotFoundError,
  PUBLICATION_LIMITS,
  type Publications,
  RefusedError,
  type StoredPublication,
} from '@pinset/interface'
import { listRequests, parseKey } from '@pinset/model'
import { createKey, keyToName } from '@pinset/sources'

import { type DomainsComponents, makePublic, versionsToPublish } from '../domains/cluster-domains.ts'
import type { Publisher } from './publisher.ts'

interface PublicationsComponents extends DomainsComponents {
  readonly consensus: Consensus
  readonly publisher: Publisher
}

export function clusterPublications(components: PublicationsComponents): Publications {
  const { consensus, publisher } = components
  const all = (): StoredPublication[] =>
    [...consensus.publications().values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  const find = async (text: string, options?: AbortOptions): Promise<StoredPublication> => {
    await consensus.find([], { consistency: 'linearizable', signal: options?.signal })
    const found = consensus.publications().get(parseKey(text) ?? '')
    if (found === undefined) {
      throw new NotFoundError('this IPNS name is not published; `pinset publish` lists the names')
    }
    return found
  }
  return {
    list: () => all().map((each) => publisher.describe(each)),
    exportKey: async (text, options) => (await find(text, options)).privateKey,

    async add({ isList = false, owner = '', name = isList ? LIST_NAME : '', ...given }, options = {}) {
      if (name === '' || isList !== (owner === '' && name === LIST_NAME)) {
        throw new InvalidRequestError(
          `publish either a name other than ${LIST_NAME}, or the list of pins with --pinset`,
        )
      }
      if (isList) await checkListName(consensus, options)
      else await versionsToPublish(consensus, { owner, name }, options)
      const present = all().find((each) => each.owner === owner && each.name === name)
      const privateKey = given.privateKey ?? present?.privateKey ?? (await createKey())
      const ipnsName = await keyToName(privateKey)
      const { maxPublications: max } = PUBLICATION_LIMITS
      if (!consensus.publications().has(ipnsName) && consensus.publications().size >= max) {
        throw new RefusedError(`the cluster has the maximum of ${max} IPNS names; end one with \`pinset unpublish\``)
      }
      // The key comes first, so that a refused call makes nothing public.
      const change = { kind: 'add', ipnsName, owner, name, isList, privateKey } as const
      const { outcome } = await consensus.logPublicationChange(change, options)
      if (outcome.kind === 'refused') throw new RefusedError(outcome.reason)
      if (!isList) await makePublic(components, { owner, name }, options)
      const signed = (await publisher.sign(ipnsName, options)) ?? (await find(ipnsName, options))
      return { publication: publisher.describe(signed), revision: consensus.status().appliedIndex }
    },

    async remove(text, options) {
      const { ipnsName } = await find(text, options)
      if (options?.deleteKey !== true) {
        throw new RefusedError('this deletes the key of the name for ever; add --export-key FILE, or --delete-key')
      }
      return await consensus.logPublicationChange({ kind: 'remove', ipnsName }, options)
    },
  }
}

/** The versions of the list would replace all other versions of its name. */
async function checkListName(consensus: Consensus, { signal }: AbortOptions): Promise<void> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  const inUse = `the list needs the name ${LIST_NAME}, which is in use`
  for await (const { metadata } of listRequests(view, { owner: '', name: LIST_NAME, signal })) {
    if (metadata[LIST_ROOT_KEY] === undefined) throw new RefusedError(`${inUse}; rename or remove its versions`)
  }
}
