/**
 * Several users send random commands to a real peer. After each command, the peer must show what a plain model has.
 *
 * The seed is fixed. `COMMANDS_SEED=2 COMMANDS_RUNS=200` tries other commands, and shortens a list that fails.
 */
import { createClient, type ListedRequest, type PinsetClient } from '@pinset/client'
import { EXPORTED_REQUEST } from '@pinset/endpoints'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { bytesOf, TestCluster, until } from './harness.ts'
import { bytesOfFile, type ModelRequest, OwnersModel, type VersionChoice } from './owners-model.ts'

/** `ci` can only add, and does this for alice. */
const OWNER_OF = { admin: '', alice: 'alice', bob: 'bob', ci: 'alice' } as const
type UserName = keyof typeof OWNER_OF
const FILES = [0, 1, 2, 3]
const SEED = Number(process.env['COMMANDS_SEED'] ?? 1)
const RUNS = Number(process.env['COMMANDS_RUNS'] ?? 10)

const rarely = <Value, Usual>(value: fc.Arbitrary<Value>, usual: Usual): fc.Arbitrary<Value | Usual> =>
  fc.oneof({ weight: 3, arbitrary: fc.constant(usual) }, { weight: 1, arbitrary: value })

const step = fc.record(
  {
    kind: fc.oneof(
      fc.constantFrom('upload', 'upload', 'upload', 'version', 'pin', 'pin'),
      fc.constantFrom(
        'unpin',
        'remove',
        'rollback',
        'rollback',
        'prune',
        'quota',
        'quota',
        'restore',
        'version',
        'upload',
      ),
    ),
    user: fc.constantFrom<UserName>('alice', 'alice', 'alice', 'bob', 'admin', 'ci'),
    name: rarely(fc.constant('docs'), 'site'),
    file: fc.constantFrom(...FILES),
    keep: rarely(fc.constantFrom(0, 1, 2, 3), undefined),
    isPartial: rarely(fc.boolean(), false),
    note: rarely(fc.constantFrom('x', 'y'), undefined),
    expireAtMs: rarely(fc.constantFrom(null, Date.UTC(2100), Date.UTC(2101)), null),
    ifNewest: rarely(fc.constantFrom(null, ...FILES), undefined),
    /** Chooses a version, a request or a limit. */
    number: fc.nat(7),
  },
  { noNullPrototype: true },
)
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = []
  for await (const item of items) list.push(item)
  return list
}

const resultOf = (call: PromiseLike<unknown>): Promise<string> =>
  Promise.resolve(call).then(
    () => 'done',
    (error: Error & { readonly code?: string }) => error.code ?? error.message,
  )

let cluster: TestCluster
let clients: Record<UserName, PinsetClient>
const cids: string[] = []

function upload(client: PinsetClient, file: number, options: Parameters<PinsetClient['add']>[1]) {
  return client.add([{ path: 'file', content: bytesOf(`${file}`, bytesOfFile(file)) }], { ...options, cidVersion: 1 })
}

/** @returns the result of the peer, and that of the model. */
async function run(model: OwnersModel, { kind, user, number, ...rest }: Step): Promise<[string, string]> {
  const client = clients[user]
  const owner = OWNER_OF[user]
  const choice: VersionChoice = { ...rest, owner, ...(user === 'ci' && { keep: undefined, expireAtMs: null }) }
  const { name, file, keep, isPartial, note, expireAtMs, ifNewest } = choice
  const cid = cids.at(file) as string
  const options = {
    name,
    ...(expireAtMs !== null && { expireAtMs }),
    ...(note !== undefined && { metadata: { note } }),
  }
  const version = {
    ...options,
    keep,
    isPartial,
    ifNewest: ifNewest === null || ifNewest === undefined ? ifNewest : CID.parse(cids.at(ifNewest) as string),
  }
  // Until a pin has its size, it needs one byte.
  const knownBytes = model.requests.some((each) => each.file === file) ? bytesOfFile(file) : 1
  const unlessOnlyAdding = (change: () => string): string => (user === 'ci' ? 'ERR_FORBIDDEN' : change())
  const mayChange = (request: ModelRequest): boolean => user === 'admin' || request.owner === owner
  switch (kind) {
    case 'upload':
      return [
        await resultOf(upload(client, file, { pin: version })),
        model.addVersion(choice, bytesOfFile(file), user === 'ci'),
      ]
    case 'version':
      return [await resultOf(client.pin(cid, { ...version })), model.addVersion(choice, knownBytes, user === 'ci')]
    case 'pin': {
      const named = { name: number < 3 ? '' : name }
      return [
        await resultOf(clients[user === 'ci' ? 'alice' : user].pin(cid, { ...options, ...named })),
        model.pin({ ...choice, ...named }, knownBytes),
      ]
    }
    case 'unpin':
      return [
        await resultOf(client.unpin(cid)),
        unlessOnlyAdding(() => model.remove((each) => each.file === file && mayChange(each))),
      ]
    case 'remove': {
      const request = model.requests[number % model.requests.length]
      const [id = `${cid}-0123456789abcdef`] = request?.identity?.split(' ') ?? []
      return [
        await resultOf(client.rmRequest(id)),
        unlessOnlyAdding(() => model.remove((each) => each === request && mayChange(each))),
      ]
    }
    case 'rollback': {
      const to = number < 4 ? undefined : number - 3
      return [
        await resultOf(client.rollback(name, { version: to })),
        unlessOnlyAdding(() => model.rollback(owner, name, to)),
      ]
    }
    case 'prune':
      return [
        await resultOf(client.prune(name, { keep: keep || 1 })),
        unlessOnlyAdding(() => model.prune(owner, name, keep || 1)),
      ]
    case 'quota':
      model.quotas.set(owner || 'bob', {
        maxPins: number < 3 ? null : number - 2,
        maxBytes: file === 0 ? null : file * 2000,
      })
      return [await resultOf(setQuotas(model)), 'done']
    case 'restore':
      return [await resultOf(restore(model, user === 'ci' ? 'alice' : user)), 'done']
  }
}

async function setQuotas({ quotas }: OwnersModel): Promise<void> {
  for (const name of ['alice', 'bob']) {
    await clients.admin.setQuota(name, quotas.get(name) ?? { maxPins: null, maxBytes: null })
  }
}

async function wipe(client: PinsetClient): Promise<void> {
  for (const { cid } of await all(client.pins())) await client.unpin(cid)
  expect(await all(client.requests())).toEqual([])
}

/** A user exports all that they see, removes it, and imports the lines in another order. */
async function restore(model: OwnersModel, user: UserName): Promise<void> {
  const client = clients[user]
  const lines = (await all(client.exportRequests())).map((each) => `${JSON.stringify(EXPORTED_REQUEST.write(each))}\n`)
  await wipe(client)
  // A quota may be lower than the usage.
  await setQuotas(new OwnersModel())
  const reports = await client.pinMany([Buffer.from(lines.toReversed().join(''))])
  expect(reports.flatMap(({ refused }) => refused)).toEqual([])
  await compare(model, user)
  await setQuotas(model)
}

async function compare(model: OwnersModel, user: UserName): Promise<void> {
  const listed = await until(
    'the sizes are known, and old versions are gone',
    async () => {
      const requests = await all(clients.admin.requests())
      return requests.every(({ bytes, successor }) => bytes !== null && successor === null) && requests
    },
    { pauseMs: 20 },
  )
  const oldestFirst = (requests: readonly ListedRequest[], owner: string): ListedRequest[] =>
    requests.filter((each) => each.owner === owner).sort((a, b) => a.createdMs - b.createdMs)
  for (const owner of new Set(Object.values(OWNER_OF))) {
    const has = oldestFirst(listed, owner).map(
      ({ id, createdMs, cid, name, version, keep, isPartial, metadata, expireAtMs }) => ({
        identity: `${id} ${createdMs}`,
        file: cids.indexOf(cid.toString()),
        note: metadata['note'],
        owner,
        name,
        version,
        keep,
        isPartial,
        expireAtMs,
      }),
    )
    const own = model.requests.filter((each) => each.owner === owner)
    for (const [at, request] of own.entries()) request.identity ??= has[at]?.identity ?? ''
    expect(has).toEqual(own.map((request) => ({ ...request, version: model.numberOf(request) })))
  }

  const client = clients[user]
  const isVisible = ({ owner }: { readonly owner: string }): boolean => user === 'admin' || owner === OWNER_OF[user]
  expect((await all(client.requests())).map(({ id }) => id)).toEqual(listed.filter(isVisible).map(({ id }) => id))
  const wanted = Map.groupBy(model.requests.filter(isVisible), ({ file }) => cids[file])
  const pins = (await all(client.pins())).map(
    ({ cid, expireAtMs }) => [cid.toString(), expireAtMs ?? Infinity] as const,
  )
  const latest = (requests: ModelRequest[]): number => Math.max(...requests.map((each) => each.expireAtMs ?? Infinity))
  expect(new Map(pins)).toEqual(new Map([...wanted].map(([cid, requests]) => [cid, latest(requests)])))
  expect(await client.me()).toMatchObject(model.usage(OWNER_OF[user]))
}

describe('owners, versions and quotas (N=1)', () => {
  beforeAll(async () => {
    cluster = await TestCluster.of(1)
    const url = cluster.peer(1).runFile.api
    const admin = cluster.peer(1).client
    const add = async (name: UserName, scope: 'pin' | 'add'): Promise<PinsetClient> =>
      createClient({ url, token: (await admin.addUser({ name, scope, owner: OWNER_OF[name] })).token })
    clients = { admin, alice: await add('alice', 'pin'), bob: await add('bob', 'pin'), ci: await add('ci', 'add') }
    for (const file of FILES) cids.push(String((await upload(admin, file, { noPin: true }))[0]?.cid))
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  it('behave as a plain model, also after an export, a removal and an import', { timeout: RUNS * 30_000 }, async () => {
    const results = new Set<string>()
    const property = fc.asyncProperty(fc.array(step, { maxLength: 60, size: 'max' }), async (steps) => {
      const model = new OwnersModel()
      await wipe(clients.admin)
      await setQuotas(model)
      for (const each of steps) {
        const [result, expected] = await run(model, each)
        expect(result, JSON.stringify(each)).toBe(expected)
        results.add(result)
        await compare(model, each.user)
      }
    })
    await fc.assert(property, {
      seed: SEED,
      numRuns: RUNS,
      unbiased: true,
      endOnFailure: process.env['COMMANDS_SEED'] === undefined,
    })
    expect(results).toEqual(new Set(['done', 'ERR_NOT_FOUND', 'ERR_CONFLICT', 'ERR_QUOTA_EXCEEDED', 'ERR_FORBIDDEN']))
  })
})
