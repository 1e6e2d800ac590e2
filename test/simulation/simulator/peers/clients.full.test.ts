/**
 * Each test breaks the cluster in one way, between the clients and the production code. The checks must find each
 * mistake.
 */
import {
  CommitOutcomeUnknownError,
  NoLeaderError,
  type PinRequest,
  type StoredRequest,
  type WriteOptions,
} from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import type { Distort, ApiDefinition } from './attempts.ts'
import type { ClientSwarm } from './client-swarm.ts'
import type { ClientsInit } from './clients.ts'
import { simulatePeers } from './simulate.ts'
import type { Swarm } from './swarm.ts'

const events = 1500

/** Only the clients send requests. */
function alone(swarm: Swarm): Swarm {
  return { ...swarm, workload: { ...swarm.workload, operation: 0 } }
}

/**
 * The rule that the first failing seed breaks.
 *
 * @param ignored - seeds that break this rule do not count.
 */
async function finding(clients: ClientsInit, seeds: number, ignored?: string): Promise<string | null> {
  for (let seed = 1; seed <= seeds; seed++) {
    const { violation } = await simulatePeers(seed, { events, clients, adjust: alone })
    if (violation !== null && violation.rule !== ignored) {
      return violation.rule
    }
  }
  return null
}

/** A peer with some of its methods replaced. */
function replaced(replace: (definition: ApiDefinition) => Partial<ApiDefinition>): Distort {
  return (definition) => ({
    logPin: (request, options) => definition.logPin(request, options),
    logUnpin: (cid, options) => definition.logUnpin(cid, options),
    find: (cids, options) => definition.find(cids, options),
    ...replace(definition),
  })
}

/** The same options without one of them. */
function without<Options extends object>(name: keyof Options, options?: Options): Options {
  return Object.fromEntries(Object.entries(options ?? {}).filter(([each]) => each !== name)) as Options
}

const busy = (swarm: ClientSwarm): ClientSwarm => ({ ...swarm, mean: 4000, clients: 5, slots: 1 })

describe('clients of a broken cluster', () => {
  it('stale-reads: linearizable reads are answered from what the peer has', async () => {
    const distort = replaced((definition) => ({
      find: (cids, options) => definition.find(cids, { ...options, consistency: 'local' }),
    }))
    // Some stale reads are linearizable for their CID, and break only the order of revisions. This test needs a seed
    // that breaks linearizability.
    expect(await finding({ distort, judge: 'histories', adjust: busy }, 30, 'revision order')).toBe('linearizability')
  })

  it('no-dedup: a repeated request is another one', async () => {
    const distort = replaced((definition) => ({
      logPin: (request, options) => definition.logPin(request, without('idempotencyKey', options)),
      logUnpin: (cid, options) => definition.logUnpin(cid, without('idempotencyKey', options)),
    }))
    const adjust = (swarm: ClientSwarm): ClientSwarm => ({
      ...busy(swarm),
      keyed: 1,
      attempts: 10,
      impatient: 0.3,
      again: 0,
    })
    expect(await finding({ distort, judge: 'histories', adjust }, 30)).toBe('linearizability')
    expect(await finding({ distort, judge: 'log', adjust }, 30)).toBe('acknowledged')
  })

  it('no-dedup, after the response: a request that was answered is carried out again', async () => {
    const distort = replaced((definition) => ({
      logPin: (request, options) => definition.logPin(request, without('idempotencyKey', options)),
      logUnpin: (cid, options) => definition.logUnpin(cid, without('idempotencyKey', options)),
    }))
    const adjust = (swarm: ClientSwarm): ClientSwarm => ({ ...busy(swarm), keyed: 1, again: 1 })
    expect(await finding({ distort, judge: 'log', adjust }, 10)).toBe('same answer')
  })

  it('lost-writes: every fourth pin is acknowledged and forgotten', async () => {
    let pins = 0
    const distort = replaced((definition) => ({
      logPin: async (request: PinRequest, options?: WriteOptions) => {
        if (++pins % 4 !== 0) {
          return await definition.logPin(request, options)
        }
        const revision = (await definition.find([])).revision + 1
        const pin = { ...request, placement: { kind: 'everywhere' } as const, timestampMs: 0 }
        return {
          outcome: { kind: 'pinned', pin, request: request as StoredRequest, modifiedIndex: revision, changed: true },
          revision,
        }
      },
    }))
    expect(await finding({ distort, judge: 'histories', adjust: busy }, 10)).toBe('linearizability')
  })

  it('unknown-as-failed: an unknown outcome is reported as no leader', async () => {
    const hushed = (err: unknown): never => {
      throw err instanceof CommitOutcomeUnknownError ? new NoLeaderError(err.message) : err
    }
    const distort = replaced((definition) => ({
      logPin: (request, options) => definition.logPin(request, options).catch(hushed),
      logUnpin: (cid, options) => definition.logUnpin(cid, options).catch(hushed),
    }))
    const adjust = (swarm: ClientSwarm): ClientSwarm => ({ ...busy(swarm), keyed: 0.2, unique: 0.9, unpin: 0.1 })
    expect(await finding({ distort, judge: 'histories', adjust }, 30)).toBe('linearizability')
    expect(await finding({ distort, judge: 'log', adjust }, 30)).toBe('acknowledged')
  })

  it('deaf-conditions: a write takes effect whatever the pin has become', async () => {
    const distort = replaced((definition) => ({
      logPin: (request, options) => definition.logPin(request, without('ifModifiedIndex', options)),
      logUnpin: (cid, options) => definition.logUnpin(cid, without('ifModifiedIndex', options)),
    }))
    expect(await finding({ distort, judge: 'histories', adjust: busy }, 30)).toBe('linearizability')
  })

  it('old-views: a local read does not wait for the revision that was asked for', async () => {
    const distort = replaced((definition) => ({
      find: (cids, options) => definition.find(cids, without('minRevision', options)),
    }))
    const adjust = (swarm: ClientSwarm): ClientSwarm => ({ ...busy(swarm), localRead: 0.5 })
    expect(await finding({ distort, judge: 'log', adjust }, 30)).toBe('monotonic reads')
  })
})
