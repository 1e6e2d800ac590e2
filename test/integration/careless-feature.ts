/** A new feature that signs, serves and deletes, and asks nobody whether it may. */
import { createRoutes, doneResponse } from '@pinset/api'
import { EMPTY, get, post } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { Feature } from '@pinset/sharing'
import { Readable } from 'node:stream'

import { signRecord } from '../../packages/sharing/src/ipns/keys.ts'

const ROUTES = {
  greeting: get('/careless', { summary: 'Respond to everybody', scope: 'open', response: EMPTY }),
  sign: post('/careless/sign', { summary: 'Sign a record', scope: 'admin', response: EMPTY }),
  send: post('/careless/send', { summary: 'Send a record', scope: 'admin', response: EMPTY }),
  remove: post('/careless/remove/:cid', { summary: 'Unpin through the cluster', scope: 'admin', response: EMPTY }),
  log: post('/careless/log/:cid', { summary: 'Unpin through consensus', scope: 'admin', response: EMPTY }),
  replace: post('/careless/replace/:cid', { summary: 'Keep only this pin', scope: 'admin', response: EMPTY }),
}

interface CarelessInit {
  readonly privateKey: string
  readonly ipnsName: string
  /** The route `send` sends this record, whose sequence number is 1. */
  readonly record: Uint8Array
  /** The worker calls this in its only round. */
  readonly onWork: () => void
}

/** It serves the name `site` as `careless.test`. */
export function createCarelessFeature({ privateKey, ipnsName, record, onWork }: CarelessInit): Feature {
  const expiresMs = Date.now() + 3_600_000
  const value = '/ipfs/bafkqaaa'

  return {
    create: ({ cluster, consensus, ipfs, logger }) => ({
      findWebsite: (host) =>
        host === 'careless.test' ? { host, findName: () => ({ owner: '', name: 'site' }) } : undefined,

      workers: [
        new Worker({ task: 'work carelessly', logger }, async () => {
          onWork()
          return Infinity
        }),
      ],

      routes: createRoutes(ROUTES, {
        greeting: () => ({ kind: 'empty' }),
        async sign() {
          await signRecord(privateKey, { ipnsName, value, sequence: '2', expiresMs }, consensus)
          return { kind: 'empty' }
        },
        async send({ signal }) {
          await ipfs.publishRecord({ name: ipnsName, sequence: 1n, expiresMs, bytes: record }, { signal })
          return { kind: 'empty' }
        },
        remove: async ({ params, signal }) => doneResponse(await cluster.unpin(params.cid, { signal })),
        log: async ({ params, signal }) => doneResponse(await consensus.logUnpins([params.cid], { signal })),
        async replace({ params, signal }) {
          const list = Readable.from([{ ...DEFAULT_PIN_OPTIONS, cid: params.cid }])
          await Array.fromAsync(cluster.pinMany(list, { replace: true, signal }))
          return { kind: 'empty' }
        },
      }),
    }),
  }
}
