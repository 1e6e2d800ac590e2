/**
 * Sends every route of every API to a real peer, as a user who sees only one owner. The request names the pin of
 * another owner.
 */
import { PINNING_SERVICE, REST, type RouteDefinition, signedPath } from '@pinset/endpoints'
import { includesScope, requestIdOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { afterAll, describe, expect, it } from 'vitest'

import { type ApiName, cidText, multipart, type RawRequest, startPeer } from '../../../test/peers/index.ts'
import { COMMANDS, KUBO_ROUTES, toRoute } from '../../api/src/ipfs-proxy/commands.ts'

/**
 * - `hides`: the response is the same as for a CID that nobody pins, except for the CID and for times.
 * - `pins`: the user gets an own pin. It may tell that the cluster stores the content.
 * - `refuses`: the status is 403.
 */
type Decision = 'hides' | 'pins' | 'refuses'

/** Every route that the scope `pin` reaches needs a decision here. */
const DECISIONS: Readonly<Record<ApiName, Partial<Record<Decision, string>>>> = {
  api: {
    hides: `
      unpin unpinIpfsPath unpinIpnsPath unpinIpldPath pinIpnsPath setVisibility visibility pins countPins getPin statusAll status recover retry recoverAll
      usage exportRequests requests names changeRequest rmRequest removed undelete prune rename rollback domains file signedFile link list blocks
      id version peers cluster verify copies events graph alerts bandwidth monitorNames monitorMetric me token`,
    pins: 'pin pinIpfsPath pinIpldPath pinMany add has',
    refuses: 'follows publications metrics',
  },
  pinningService: { hides: 'requests request replaceRequest removeRequest', pins: 'addRequest' },
  ipfsProxy: {
    hides: `
      pin/rm pin/update pin/ls repo/stat id version name/resolve
      block/get block/stat cat dag/export dag/get dag/resolve dag/stat files/stat get ls refs resolve`,
    pins: 'pin/add add block/put dag/put dag/import',
  },
}
const TABLES: Readonly<Record<ApiName, Readonly<Record<string, RouteDefinition>>>> = {
  api: REST,
  pinningService: PINNING_SERVICE,
  ipfsProxy: {
    ...Object.fromEntries(Object.entries(COMMANDS).map(([name, command]) => [name, toRoute(name, command)])),
    ...Object.fromEntries(KUBO_ROUTES.map((route) => [route.path.slice('/api/v0/'.length), route])),
  },
}
const ROUTES = Object.entries(TABLES).flatMap(([api, table]) =>
  Object.entries(table)
    .filter(([, { scope }]) => scope !== 'admin' && scope !== 'open')
    .map(([name, route]) => ({ api: api as ApiName, name, route })),
)

const peer = await startPeer()
afterAll(() => peer.stop())
const { cluster, ask } = peer
const firstRevision = cluster.clusterStatus().appliedIndex

const { '': folder, 'hush.txt': file = '' } = await peer.add('bob', 'name=hush&meta-hush=hush', {
  'hush.txt': 'hush',
})
await ask('bob', `POST /pins/${file}?name=hush-file&meta-hush=hush&visibility=public`)
await peer.admin.publish('hush-file', { domain: 'hush.example.org', owner: 'bob' })
await ask('bob', `POST /pins/${file}?name=hush-removed&visibility=public`)
for await (const { id } of peer.client('bob').requests({ name: 'hush-removed' })) {
  await peer.client('bob').rmRequest(id)
}
const [removal] = await Array.fromAsync(cluster.removed({ owner: 'bob' }))
if (removal === undefined) throw new Error('bob needs a removed pin')
const removalId = removal.id

const unknown = await cidText('nobody pins this')
const requestsOfBob = async () =>
  (await cluster.find([CID.parse(file), CID.parse(folder)])).records.map((record) =>
    record?.requests.filter(({ owner }) => owner === 'bob'),
  )
const before = await requestsOfBob()

function sample(route: RouteDefinition, api: ApiName, user: 'alice' | 'ci', cid: string): [string, RawRequest] {
  const requestId = before[0]?.map(requestIdOf)[0]?.replace(file, cid) ?? ''
  const id = route === REST.undelete && cid === file ? removalId : requestId
  const link = { requestId, path: '', expireAtMs: Date.now() + 600_000 }
  const [, , signature = ''] = signedPath(peer.tokens[user], link, cid).split('/')
  const values: Readonly<Record<string, string>> = { cid, id, signature, name: 'ping', '*': cid }
  const path = route.path.replaceAll(/:([a-z]+)|\*/gu, (_part, name?: string) => values[name ?? '*'] ?? '')
  const query = new URLSearchParams(api === 'ipfsProxy' && route.path !== '/api/v0/id' ? { arg: cid } : {})
  if (route.path.endsWith('/files/stat')) query.set('arg', `/ipfs/${cid}`)
  if (route.path.endsWith('/update')) query.append('arg', cid)
  if (route.path === '/events') query.set('after', String(firstRevision))
  if (route.path.startsWith('/names/')) query.set('name', cid === file ? 'hush-file' : 'nothing')
  // Alice has own removals of this CID, from the other tests.
  if (route === REST.removed) query.set('name', 'hush-removed')
  if ('visibility' in route.query && route.path.endsWith('/visibility')) query.set('visibility', 'private')
  for (const name of ['cids', 'cid']) {
    if (name in route.query) query.set(name, cid)
  }
  let request: RawRequest = {}
  if (route.stream === 'upload') {
    request = route.path === '/pins' ? { body: `${cid}\n` } : multipart([{ path: 'a', content: '"a"' }])
  } else if (route.body !== null && route.body !== 'upload') {
    request = { body: JSON.stringify(api === 'api' ? { cids: [cid] } : { cid }) }
  }
  return [`${route.method} ${path}?${query.toString()}`, request]
}

async function removePinsOfAlice(): Promise<void> {
  await using view = await cluster.state()
  for await (const { cid } of view.requests({ by: 'owner', owner: 'alice' })) {
    await cluster.unpin(cid, { owner: 'alice' })
  }
}

/** Notes each read that walks through the pins of all owners. */
const scans: unknown[] = []
const [state, statusAll] = [cluster.state.bind(cluster), cluster.statusAll.bind(cluster)]
cluster.statusAll = (filter) => {
  if (filter?.cids === undefined && filter?.statuses === undefined) scans.push('statusAll')
  return statusAll(filter)
}
cluster.state = async (options) => {
  const view = await state(options)
  const [pages, requests] = [view.pages.bind(view), view.requests.bind(view)]
  view.pages = (range) => {
    if (range?.select?.by !== 'owner' && range?.select?.by !== 'name') scans.push(range)
    return pages(range)
  }
  view.requests = (select, reading) => {
    if (select.by === 'name' && select.name === undefined) scans.push(select)
    return requests(select, reading)
  }
  return view
}

describe('the routes for users who see only their own pins', () => {
  it('differ from those for the scope read, which walk through all pins and show them', async () => {
    expect((await ask('reader', 'GET /allocations')).text).toContain('hush')
    expect(scans.splice(0)).toHaveLength(1)
  })

  it('include files/stat for a CID, but not for the files of MFS', async () => {
    for (const user of ['bob', 'reader'] as const) {
      expect((await ask(user, `POST /api/v0/files/stat?arg=/ipfs/${folder}/hush.txt`)).text).toContain(file)
      for (const path of ['/', folder]) {
        expect((await ask(user, `POST /api/v0/files/stat?arg=${path}`)).status).toBe(403)
      }
      expect((await ask(user, `POST /api/v0/files/stat?arg=/ipfs/${folder}/..`)).status).toBe(400)
    }
  })

  it('name the other version of a CID only to its owner', async () => {
    const older = CID.parse(folder).toV0().toString()
    const lines = ['GET /allocations/', 'DELETE /pins/', 'POST /api/v0/pin/ls?arg=', 'POST /api/v0/pin/rm?arg=']
    for (const line of lines) {
      expect((await ask('bob', line + older)).text).toContain(`the same content is pinned as ${folder}`)
      expect((await ask('alice', line + older)).text).not.toContain(folder)
    }
  })

  it.each(ROUTES)(
    '$api $name tells nothing about the pin of another owner, and leaves it',
    async ({ api, name, route }) => {
      const [decision] = Object.entries(DECISIONS[api]).find(([, names]) => names.split(/\s+/u).includes(name)) ?? []
      expect(decision, 'decide what this route shows to a user with the scope `pin`').toBeDefined()
      for (const user of ['alice', 'ci'] as const) {
        const respond = async (cid: string): Promise<{ status: number; text: string }> => {
          const [line, request] = sample(route, api, user, cid)
          const { status, text } = await ask(user, line, { ...request, api })
          await removePinsOfAlice()
          return {
            status,
            text: text
              .replaceAll(cid, 'CID')
              .replaceAll(/hush-file|nothing/gu, (part) => (route.path.startsWith('/names/') ? 'NAME' : part)),
          }
        }
        const shared = await respond(file)
        expect(shared.text).not.toMatch(new RegExp(`hush|bob|${folder}`, 'u'))
        const isAllowed =
          user === 'alice' || (route.scope !== 'signed-url' && includesScope('add', route.scope as 'add'))
        const isRefused = decision === 'refuses' || !isAllowed
        // A link to a CID that its signer does not pin has ended.
        expect(shared.status === 403, shared.text).toBe(isRefused || route.scope === 'signed-url')
        const other = decision === 'hides' ? await respond(unknown) : shared
        expect(comparable(shared, name)).toEqual(comparable(other, name))
      }
      expect(await requestsOfBob()).toEqual(before)
      expect(scans.splice(0)).toEqual([])
    },
  )
})

/** These responses have no CID in the request, and change by themselves. `owners.test.ts` checks their numbers. */
const CHANGING = new Set(['id', 'peers', 'cluster', 'events', 'bandwidth', 'monitorMetric', 'repo/stat', 'verify'])

function comparable({ status, text }: { status: number; text: string }, name: string): unknown {
  return CHANGING.has(name) ? status : [status, text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/gu, 'TIME')]
}
