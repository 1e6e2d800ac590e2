import { REST, type RouteDefinition } from '@pinset/endpoints'
import { expect, it } from 'vitest'

import { responseValidator } from '../../packages/api/test/open-api-validator.ts'
import { cidOf, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

it('the JSON of a real cluster is as its OpenAPI document says', async () => {
  await using cluster = await SpawnedCluster.of(2)
  const [peer, other] = [await cluster.leader(), await cluster.follower()]
  const problemsOf = responseValidator(await (await peer.fetch('/openapi.json')).text())
  const checked = new Set<string>()
  const check = (name: string, { status, headers }: Response, text: string): void => {
    expect([200, 204], `${name}: ${text}`).toContain(status)
    expect(problemsOf(name, { status, type: headers.get('content-type'), text }), name).toEqual([])
    checked.add(name)
  }
  /** @param rest - replaces the parameter in the path, and may have a query. */
  const ask = async (name: keyof typeof REST, rest = '', body?: string | FormData): Promise<string> => {
    const { method, path } = REST[name]
    const [, value = '', query = ''] = /^([^?]*)(.*)$/u.exec(rest) ?? []
    const address = `${path.replace(/:[a-z]+|\*/u, value)}${query}`
    const response = await peer.fetch(address, { method, ...(body === undefined ? {} : { body }) })
    const text = await response.text()
    check(name, response, text)
    return text
  }
  const events = await peer.fetch('/events', { signal: null })
  const eventText = events.body?.pipeThrough(new TextDecoderStream())

  const files = new FormData()
  files.set('file', new Blob(['content']), 'a.txt')
  const { cid } = JSON.parse(await ask('add', '?name=a&meta-owner=alice&expire-in=1h', files)) as { cid: string }
  await ask('add', '?stream-channels=false', files)
  await until('both peers have the file', async () =>
    Object.values(await peer.statuses(cid)).every((status) => status === 'pinned'),
  )
  for (const name of ['getPin', 'status', 'recover', 'list', 'visibility'] as const) await ask(name, cid)
  await ask('pinMany', '', `${cidOf('b')}\nnonsense\n`)
  await ask('pinMany', '?dry-run=true', `${cidOf('c')}\n`)
  await ask('invite', '', JSON.stringify({ expire_at: new Date(Date.now() + 3_600_000) }))
  await ask('addUser', '', JSON.stringify({ name: 'alice', scope: 'read' }))
  await ask('setQuota', 'alice', JSON.stringify({ max_pins: 5 }))
  await ask('identify', `?address=${other.runFile.addresses[0]}`)
  await ask('setReplication', '?min=1&max=2')
  await ask('setVisibility', `${cid}?visibility=public`)
  for (const metric of ['ping', 'freespace', 'pinqueue']) await ask('monitorMetric', metric)
  for (const [name, { method, path, response }] of Object.entries<RouteDefinition>(REST)) {
    if (name === 'mayGo') continue
    if (method === 'GET' && !/[:*]/u.test(path) && response.kind !== 'events' && !checked.has(name)) {
      await ask(name as keyof typeof REST)
    }
  }
  for (const name of ['recoverAll', 'rebalance', 'token', 'collectGarbage'] as const) await ask(name)
  await ask('has', '', JSON.stringify({ cids: [cid] }))
  await ask('retry', '', JSON.stringify({ cids: [cid, cidOf('b')] }))
  await ask('verifyContent', `?cids=${cid}`)
  await ask('pin', `${cidOf('d')}?name=a&keep=0`)
  for (const query of ['?name=a&to=z', '?name=z&to=a']) await ask('rename', query)
  const { id } = JSON.parse(await ask('rollback', '?name=a')) as { id: string }
  await ask('link', id)
  await ask('publish', 'www.example.org?name=a')
  await ask('domains')
  await ask('unpublish', 'www.example.org')
  const { ipns_name: key } = JSON.parse(await ask('addPublication', '', '{"name":"a"}')) as { ipns_name: string }
  for (const name of ['publications', 'cluster', 'exportKey'] as const) await ask(name, key)
  await ask('rmPublication', `${key}?delete-key=true`)
  await ask('changeRequest', `${id}?meta-colour=red`)
  await ask('prune', '?name=a&keep=2')
  await ask('rmRequest', id)
  const [removed = ''] = (await ask('removed', `?cid=${cid}`)).split('\n')
  await ask('undelete', `${(JSON.parse(removed) as { id: string }).id}?name=back`)
  await ask('unpin', cidOf('b'))
  await ask('pin', `${cid}?origins=${other.runFile.addresses[0]}&user-allocations=${peer.runFile.peerId}`)
  await ask('repair')
  await ask('transferLeadership')
  await ask('rmPeer', `${other.runFile.peerId}?progress=true`)

  let text = ''
  for await (const chunk of eventText ?? []) {
    text += chunk
    if (/"kind":"members".*\n/u.test(text)) break
  }
  check('events', events, text)

  // These have the formats of `pin`, `unpin` and `id`. Of two voters, none may go.
  const unchecked = Object.entries<RouteDefinition>(REST).filter(
    ([name, { response }]) => 'format' in response && !checked.has(name),
  )
  expect(unchecked.map(([name]) => name).filter((name) => !/^(?:un)?pinIp..Path$/u.test(name))).toEqual([
    'addPeer',
    'mayGo',
  ])
})
