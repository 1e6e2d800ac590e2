import { AssertionError } from 'node:assert'
import { setTimeout as delay } from 'node:timers/promises'

import { TestClock } from '../../support/peers/clock.ts'
import { FollowerModel } from './follower-model.ts'
import { Model } from './model.ts'
import type { RealCluster } from './real-cluster.ts'
import type { Stranger } from './stranger.ts'

export const DOMAIN = 'site.example'
/** Longer than the usual pauses of background work. */
const HURRY_MS = 500
const MAX_PAUSE_MS = 200

type Check = (attempt: number) => Promise<void> | void

export const clock = new TestClock()

/** The clusters of one run, and their models. */
export class World implements AsyncDisposable {
  readonly home: RealCluster
  readonly model = new Model()
  /** The cluster that follows `home`. It starts with its first follow. */
  friend: RealCluster | undefined
  stranger: Stranger | undefined
  readonly follower = new FollowerModel(this.model)
  readonly ipnsNames = new Map<'ipns' | 'list', string>()
  backupFile: Uint8Array | undefined
  /** The tops of the sharded pins in the backup. */
  backupTops: readonly Uint8Array[] = []
  readonly #timeoutMs: number

  /** @param timeoutMs - the real time that background work may take. */
  constructor(home: RealCluster, timeoutMs: number) {
    this.home = home
    this.#timeoutMs = timeoutMs
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.friend?.[Symbol.asyncDispose]()
    await this.home[Symbol.asyncDispose]()
    this.stranger?.[Symbol.dispose]()
    clock.rewind()
  }

  eventually(check: Check): Promise<void> {
    return eventually(this.#timeoutMs, check)
  }
}

/**
 * Repeats a check of background work until it passes.
 *
 * @throws {AssertionError} when it still fails after the timeout.
 */
export async function eventually(timeoutMs: number, check: Check): Promise<void> {
  for (let attempt = 0, waitedMs = 0; ; attempt++) {
    try {
      return await check(attempt)
    } catch (error) {
      if (!(error instanceof AssertionError) || waitedMs > timeoutMs) throw error
    }

    const pauseMs = Math.min(2 * 1.5 ** attempt, MAX_PAUSE_MS)
    clock.hurry(HURRY_MS)
    await delay(pauseMs)
    waitedMs += pauseMs
  }
}
