/**
 * Sends every route of every API to a real peer, as a user who sees only one owner. The request names the pin of
 * another owner.
 */
import { REST, type RouteDefinition, signedPath } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { includesScope, requestIdOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'

import { type ApiName, cidText, multipart, type RawRequest, startPeer } from '../../../test/support/peers/index.ts'
import { override, recordCalls } from '../../../test/support/peers/overrides.ts'
import { createOwnerCluster } from '../../api/src/access/owner-cluster.ts'
import { ALL_ROUTES, type Decisions, fillPath, findDecision } from './route-table.ts'

/**
 * - `hides`: the response is the same as for a CID that nobody pins, except for the CID and for times.
 * - `pins`: the user gets an own pin. It may tell that the cluster stores the content.
 * - `refuses`: the status is 403.
 */
type Decision = 'hides' | 'pins' | 'refuses'

/** Every route that the scope `pin` reaches needs a decision here. */
const DECISIONS: Decisions<Decision> = {
  api: {
    hides: `
      unpin unpinIpfsPath unpinIpnsPath unpinIpldPath pinIpnsPath setVisibility visibility pins countPins getPin statusAll status recover retry recoverAll
      usage exportRequests requests names changeRequest rmRequest removed undelete prune rename rollback domains file signedFile link list blocks
      id version peers memberLogs cluster verify copies departures events graph alerts bandwidth monitorNames monitorMetric me token`,
    pins: 'pin pinIpfsPath pinIpldPath pinMany add has',
    refuses: 'follows publications metrics',
  },
  pinningService: { hides: 'requests request replaceRequest removeRequest token', pins: 'addRequest' },
  ipfsProxy: {
    hides: `
      pin/rm pin/update pin/ls repo/stat id version name/resolve
      block/get block/stat cat dag/export dag/get dag/resolve dag/stat files/stat get ls refs resolve`,
    pins: 'pin/add add block/put dag/put dag/import',
  },
}
const ROUTES = ALL_ROUTES.filter(({ route: { scope } }) => scope !== 'admin' && scope !== 'open')

const peer = await startPeer({ settings: { 'api.maxRequestsPerSecond': 1_000_000 } })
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
  const path = fillPath(route, { cid, id, signature, name: 'ping', '*': cid })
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
      const decision = findDecision(DECISIONS, { api, name })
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

describe('the pins of another owner', () => {
  it('are not counted', async () => {
    const alice = peer.client('alice')
    await peer.untilPinned(folder)
    const infos = [await alice.id(), ...(await Array.fromAsync(alice.peers()))]
    const counts = [infos.map(({ pins }) => pins), await alice.copies(), (await alice.verify()).pins]

    expect(JSON.stringify(counts)).not.toMatch(/[1-9]/u)
  })

  it('are not fetched again', async () => {
    const calls = recordCalls(cluster, 'recover')
    await peer.client('alice').recover(file)
    expect(calls).toEqual([])
  })

  it('are left out of a retry of many pins', async () => {
    const calls = recordCalls(cluster, 'retry')
    await peer.client('alice').retry([file])
    expect(calls.map(([cids]) => cids)).toEqual([[]])
  })

  it('are not in the Pinning Service, even for an administrator', async () => {
    const request = { api: 'pinningService' } as const
    expect((await ask('root', `GET /pins/${file}`, request)).status).toBe(404)

    // After a new request from another test, the pin is `queued` for a moment.
    const search = `GET /pins?cid=${file}&status=queued,pinning,pinned,failed`
    expect((await ask('root', search, request)).text).toContain('"count":0')
  })

  it('are not in the lists behind the handlers', async () => {
    const bob = peer.client('bob')
    const [{ pin: old }, { pin: next }] = [await bob.pin(await cidText('old')), await bob.pin(await cidText('next'))]
    await bob.unpin(old.cid, { successor: next.cid })
    await using view = await createOwnerCluster(cluster, { owner: 'alice', scope: 'pin' }).state()

    expect(await Array.fromAsync(view.requests({ by: 'successor' }))).toEqual([])
    expect(await Array.fromAsync(view.requests({ by: 'name', name: 'hush' }))).toEqual([])
  })
})

describe('the option owner', () => {
  const withOwner = ROUTES.filter(({ route }) => 'owner' in route.query)

  it.each(withOwner)('of $api $name cannot name another owner', async ({ api, route }) => {
    override(cluster.content, 'resolve', () => async () => CID.parse(file))
    const uploads = recordCalls(cluster, 'createImportStream')

    for (const user of ['alice', 'ci'] as const) {
      const [line, request] = sample(route, api, user, file)
      const { status, text } = await ask(user, `${line}&owner=bob`, { ...request, api })

      // An import refuses each line by itself.
      const isImport = route === REST.pinMany && user === 'alice'
      expect(status, text).toBe(isImport ? 200 : 403)
      expect(text).toMatch(/another owner|only your own pins|only the scope/u)
    }
    expect(await requestsOfBob()).toEqual(before)
    expect(uploads).toEqual([])
  })

  it('is also checked behind the handlers, so that a new route cannot forget it', async () => {
    const own = createOwnerCluster(cluster, { owner: 'alice', scope: 'pin' })
    const request = { ...DEFAULT_PIN_OPTIONS, cid: CID.parse(unknown), owner: 'bob' }
    const adding = createOwnerCluster(cluster, { owner: 'alice', scope: 'add' })
    await own.pin({ ...request, owner: 'alice' })
    onTestFinished(removePinsOfAlice)
    await using view = await own.state()

    const calls: (() => Promise<unknown>)[] = [
      () => own.pin(request),
      () => adding.pin(request),
      () => own.addVersion(request),
      () => Array.fromAsync(own.pinMany(Readable.from([request]))),
      async () => view.pins({ select: { by: 'owner', owner: 'bob' } }),
      async () => view.requests({ by: 'owner', owner: 'bob' }),
      () => view.settings([{ owner: 'bob', name: 'hush' }]),
      () => view.usage('bob'),
      () => view.allocations('bob'),
    ]
    for (const call of calls) await expect(call(), String(call)).rejects.toThrow('only your own pins')
  })
})

describe('an owner who pins the same CID as another owner', () => {
  const ofBob = new RegExp(`hush|bob|${folder}`, 'u')

  beforeEach(async () => {
    await peer.client('alice').pin(file, { name: 'mine' })
    return removePinsOfAlice
  })

  // The routes that read content would show the word in the file.
  const routes = ROUTES.filter(({ route }) => route.scope !== 'read' || route === REST.exportRequests)
  it.each(routes)('neither sees nor changes the other request with $api $name', async ({ api, route }) => {
    const [line, request] = sample(route, api, 'alice', file)
    const { text } = await ask('alice', line.replace('hush-file', 'mine'), { ...request, api })

    expect(text).not.toMatch(ofBob)
    expect(await requestsOfBob()).toEqual(before)
  })

  it.each([
    'GET /allocations?name=hush-file',
    'GET /pins?name=hush',
    'GET /requests?name=hush',
    'GET /names?search=hush',
  ])('finds nothing with %s', async (line) => {
    expect((await ask('alice', line)).status).toBe(204)
  })

  it('gets only own sums', async () => {
    for (const by of ['owner', 'peer'] as const) {
      expect(await Array.fromAsync(peer.client('alice').usage(by))).toMatchObject([{ pins: 1 }])
    }
  })

  it('replaces only own pins with a list', async () => {
    expect((await ask('alice', 'POST /pins?replace=true', { body: `${unknown}\n` })).status).toBe(200)
    expect((await ask('alice', `GET /allocations/${file}`)).status).toBe(404)
    expect(await requestsOfBob()).toEqual(before)
  })

  it('cannot read another block by naming a pin', async () => {
    for (const pin of [file, folder]) {
      expect((await ask('alice', `GET /blocks?cids=${folder}&pin=${pin}&wait-ms=1`)).text).not.toContain('hush')
    }
  })

  it('does not learn which other pin makes the content public', async () => {
    await peer.client('alice').setVisibility(file, 'private')
    expect(await peer.client('alice').visibility(file)).toEqual({ visibility: 'public', reason: 'pin' })
  })

  it('does not learn the modified index of another pin', async () => {
    const { headers } = await ask('alice', `POST /pins/${folder}?if-modified-index=1`)
    expect(headers['x-pinset-modified-index']).toBe('0')
  })
})

/** These responses have no CID in the request, and change by themselves. `owners.test.ts` checks their numbers. */
const CHANGING = new Set(['id', 'peers', 'cluster', 'events', 'bandwidth', 'monitorMetric', 'repo/stat', 'verify'])

function comparable({ status, text }: { status: number; text: string }, name: string): unknown {
  return CHANGING.has(name) ? status : [status, text.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/gu, 'TIME')]
}
