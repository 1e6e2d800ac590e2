/** The cluster signs IPNS records for a name, or for its public list. */
import { createRoutes, doneResponse, type FeatureHandlers, jsonResponse, linesResponse } from '@pinset/api'
import { PUBLICATION_ROUTES, type PublicationStatus, publicationText } from '@pinset/endpoints'
import { type FeatureProblem, NO_PROBLEM } from '@pinset/interface'
import { Readable } from 'node:stream'

import type { Feature } from '../feature.ts'
import { ListBuilder } from '../public-list/list-builder.ts'
import { NameProblems } from '../versions/name-problems.ts'
import { PUBLICATION_EXTENSION, PUBLICATIONS } from './publication-table.ts'
import { Publications } from './publications.ts'
import { Publisher } from './publisher.ts'

export const IPNS_FEATURE: Feature = {
  extension: PUBLICATION_EXTENSION,
  create(peer) {
    const { cluster, consensus, ipfs, logger, peerId, rpc, served } = peer
    const hasList = (): boolean => [...consensus.allApplied(PUBLICATIONS).values()].some(({ isList }) => isList)
    const list = new ListBuilder(peer, hasList)
    const names = new NameProblems(peer, () =>
      [...consensus.allApplied(PUBLICATIONS).values()].filter(({ isList }) => !isList),
    )
    const publisher = new Publisher({ cluster, consensus, ipfs, list, logger, names, rpc, served }, peerId)
    const publications = new Publications(peer, publisher)

    return {
      routes: createRoutes(PUBLICATION_ROUTES, createHandlers(publications)),
      workers: [list, publisher],
      monitors: [names.worker],
      problems: () => publications.list().flatMap(listProblems),
      findName: (root) => consensus.all(PUBLICATIONS).get(root),
      findRecords: (ipnsName) => publications.findRecords(ipnsName),
    }
  },
}

function createHandlers(publications: Publications): FeatureHandlers<typeof PUBLICATION_ROUTES> {
  return {
    publications: () => linesResponse(Readable.from(publications.list())),

    async addPublication({ body, actor, signal }) {
      const added = await publications.add(body, { actor, signal })
      return jsonResponse(added.publication, added)
    },

    async exportKey({ params, signal }) {
      const { privateKey } = await publications.find(params.name, { signal })
      return jsonResponse({ privateKey })
    },

    async rmPublication(call) {
      return doneResponse(await publications.remove(call.params.name, call.query, call))
    },
  }
}

function listProblems(status: PublicationStatus): readonly FeatureProblem[] {
  const { name, ipnsName, lastSuccessMs, problem } = status
  if (problem === NO_PROBLEM) return []

  const message = publicationText(status)
  return [
    { feature: 'ipns', subject: ipnsName, title: `IPNS name of ${name}`, lastSuccessMs, reason: problem, message },
  ]
}
