/** Finds the published names that serve nothing, or an old version, before a visitor notices it. */
import type { Cluster, Consensus, Logger, OwnedName, Startable } from '@pinset/interface'
import { nameKey } from '@pinset/model'
import { Worker } from '@pinset/resources'
import { raceSignal } from 'race-signal'

import { untilUsed } from '../until-used.ts'
import { type Choice, isUnproven, type ServedVersions } from './served-versions.ts'

export const DENIED = 'a deny rule blocks it; see `pinset deny ls`'

const ROUND_MS = 500
const TIME_SHARE = 0.1
/** A name that has not changed is checked again after this time, because copies come and go. */
const RECHECK_MS = { served: 30_000, waiting: 2_000 }
/** Each new version waits for its copies. After this time, that is a problem. */
const GRACE_MS = { servesNothing: 10_000, servesOlder: 60_000 }

interface NameProblemsComponents {
  readonly cluster: Pick<Cluster, 'denylist'>
  readonly consensus: Pick<Consensus, 'events'>
  readonly served: ServedVersions
  readonly logger: Logger
}

/** The times are as in `performance.now()`. */
interface Check extends Choice {
  /** See `ServedVersions.countChanges`. */
  readonly changes: number
  readonly repeatAtMs: number
  /** Since when the newest complete version lacks copies. */
  readonly waitingSinceMs: number | undefined
  /** Waiting will probably not help, because somebody has to publish that version. */
  readonly needsPerson: boolean
}

export class NameProblems {
  readonly worker: Startable
  readonly #components: NameProblemsComponents
  #checks = new Map<string, Check>()
  #problems = new Map<string, string>()

  constructor(components: NameProblemsComponents, listPublished: () => readonly OwnedName[]) {
    const { consensus, logger, served } = components
    this.#components = components
    this.worker = new Worker({ task: 'check the published names', logger, share: () => TIME_SHARE }, async (signal) => {
      await raceSignal(served.started, signal)
      await this.#checkAll(listPublished(), signal)
      if (this.#checks.size === 0) await untilUsed(consensus, () => listPublished().length > 0, signal)
      return ROUND_MS
    })
  }

  /** Returns the problem of a name, if any, in the form `serves nothing, because …`. Reads only memory. */
  find(name: OwnedName): string | undefined {
    return this.#problems.size === 0 ? undefined : this.#problems.get(nameKey(name))
  }

  async #checkAll(names: readonly OwnedName[], signal: AbortSignal): Promise<void> {
    const checks = new Map<string, Check>()
    const problems = new Map<string, string>()
    const denylist = this.#components.cluster.denylist()

    for (const name of names) {
      const key = nameKey(name)
      let check = this.#checks.get(key)
      if (check?.changes !== this.#components.served.countChanges(name) || performance.now() >= check.repeatAtMs) {
        check = await raceSignal(this.#check(name, check), signal)
      }
      checks.set(key, check)

      const isDenied = check.served !== null && denylist.denies(check.served.cid)
      const problem = isDenied ? `serves nothing, because ${DENIED}` : describe(check)
      if (problem !== undefined) problems.set(key, problem)
    }

    this.#checks = checks
    this.#problems = problems
  }

  async #check(name: OwnedName, before: Check | undefined): Promise<Check> {
    const { served } = this.#components
    const changes = served.countChanges(name)
    const [choice, newest] = await Promise.all([served.choose(name), served.findWanted(name)])

    const nowMs = performance.now()
    const isWaiting = newest !== undefined && !newest.cid.equals(choice.served?.cid)
    const expiresInMs = (newest?.expireAtMs ?? Infinity) - Date.now()
    return {
      ...choice,
      changes,
      repeatAtMs: nowMs + Math.min(isWaiting ? RECHECK_MS.waiting : RECHECK_MS.served, expiresInMs),
      waitingSinceMs: isWaiting ? (before?.waitingSinceMs ?? nowMs) : undefined,
      needsPerson: isWaiting && isUnproven(newest),
    }
  }
}

function describe({ served, problem, waitingSinceMs, needsPerson }: Check): string | undefined {
  if (waitingSinceMs === undefined) return served === null ? `serves nothing, because ${problem}` : undefined

  const patienceMs = served === null ? GRACE_MS.servesNothing : GRACE_MS.servesOlder
  if (!needsPerson && performance.now() - waitingSinceMs < patienceMs) return undefined

  const content = served === null ? 'nothing' : `version ${served.version}`
  return `serves ${content}, because ${problem}; see \`pinset status\``
}
