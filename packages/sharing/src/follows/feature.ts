/** The cluster keeps a copy of a name or a list that somebody else changes. */
import { createRoutes, doneResponse, type FeatureHandlers, linesResponse } from '@pinset/api'
import { FOLLOW_ROUTES, type FollowStatus } from '@pinset/endpoints'
import { type FeatureProblem, NO_PROBLEM } from '@pinset/interface'
import { Readable } from 'node:stream'

import type { Feature, FeatureGauge } from '../feature.ts'
import { FOLLOW_EXTENSION } from './follow-table.ts'
import { Follows } from './follows.ts'

export const FOLLOW_FEATURE: Feature = {
  extension: FOLLOW_EXTENSION,
  create(peer) {
    const follows = new Follows(peer)
    return {
      routes: createRoutes(FOLLOW_ROUTES, createHandlers(follows)),
      workers: [follows],
      problems: () => follows.list().flatMap(listProblems),
      gauges: () => [createSuccessGauge(follows.list())],
      findName: (root) => follows.findName(root),
      findRecords: (ipnsName) => follows.findRecords(ipnsName),
    }
  },
}

function createHandlers(follows: Follows): FeatureHandlers<typeof FOLLOW_ROUTES> {
  return {
    follows: () => linesResponse(Readable.from(follows.list())),
    addFollow: async ({ body, signal }) => doneResponse(await follows.add(body, { signal })),
    rmFollow: async (call) => doneResponse(await follows.remove(call.params.name, call.query, call)),
  }
}

function listProblems({ name, lastSuccessMs, problem }: FollowStatus): readonly FeatureProblem[] {
  if (problem === NO_PROBLEM) return []

  const message = `the follow ${name} has a problem: ${problem}`
  return [{ feature: 'follow', subject: name, title: `Follow ${name}`, lastSuccessMs, reason: problem, message }]
}

function createSuccessGauge(follows: readonly FollowStatus[]): FeatureGauge {
  return {
    name: 'pinset_follow_success_time_seconds',
    help: 'When the source of this follow was last read, in Unix time. 0: not since the start of the cluster.',
    value: follows.map(({ name, lastSuccessMs }) => [{ follow: name }, (lastSuccessMs ?? 0) / 1000]),
  }
}
