import { NoLeaderError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { cidText, json, lines, OTHER_PEER_IDS, type RawResponse, send } from '../../../test/support/peers/index.ts'
import { failAfter } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const shared = await shareCluster()
const { cluster, url, records, tokenOf } = shared
const [a, b] = [await cidText('a'), await cidText('b')]

const pinList = (body: string | Uint8Array, query = '', headers = {}): Promise<RawResponse> =>
  send(`${url}/pins${query}`, { method: 'POST', body, headers })

/** `[line, reason]` of all refused lines. */
const refusedOf = (response: RawResponse): [number, string][] =>
  lines(response).flatMap(({ refused }) =>
    (refused as { line: number; reason: string }[]).map(({ line, reason }): [number, string] => [line, reason]),
  )

describe('POST /pins', () => {
  it('pins a list of CIDs, with the options of the query, and reports progress', async () => {
    const response = await pinList(`${a}\r\n\n  ${b}`, '?name=n&meta-k=v')

    expect(response.status).toBe(200)
    expect(lines(response)).toEqual([{ recorded: 2, changed: 2, skipped: 0, revision: shared.revision(), refused: [] }])
    for (const cid of [a, b]) expect((await records()).get(cid)?.pin).toMatchObject({ name: 'n', metadata: { k: 'v' } })
  })

  it('accepts the output of GET /allocations', async () => {
    const options = new URLSearchParams({ name: 'ä', mode: 'direct', 'meta-k': 'v', replication: '-1' })
    options.set('origins', `/ip4/127.0.0.1/tcp/1/p2p/${OTHER_PEER_IDS[0]}`)
    await send(`${url}/pins/${a}?${options}`, { method: 'POST' })
    await send(`${url}/pins/${b}`, { method: 'POST' })
    const sent = await send(`${url}/allocations`)
    await shared.clear()

    expect(refusedOf(await pinList(sent.text))).toEqual([])
    expect((await send(`${url}/allocations`)).text).toBe(sent.text)
  })

  it('prefers the options of the query to the options of a line, and adds metadata', async () => {
    const line = { cid: a, name: 'own', mode: 'direct', replication_factor_min: 4, metadata: { a: '1', b: '2' } }
    await pinList(JSON.stringify(line), '?mode=recursive&replication=1&meta-b=3')

    expect((await records()).get(a)?.pin).toMatchObject({
      name: 'own',
      mode: 'recursive',
      replicationFactorMin: 1,
      replicationFactorMax: 1,
      metadata: { a: '1', b: '3' },
    })
  })

  it('counts what it changes, and lines that need no pin', async () => {
    const list = [a, JSON.stringify({ cid: b, expire_at: '2020-01-01T00:00:00Z' })].join('\n')
    const first = lines(await pinList(list)).at(-1)
    const report = { recorded: 1, revision: shared.revision(), refused: [] }
    expect(first).toEqual({ ...report, changed: 1, skipped: 1 })
    expect(lines(await pinList(list)).at(-1)).toEqual({ ...report, changed: 0, skipped: 1 })
  })

  it('leaves pins alone that somebody has changed after a revision, unless they are as in the list', async () => {
    await pinList(a, '?name=new')
    const since = shared.revision()
    await pinList(b, '?name=new')
    const list = [a, b].map((cid) => JSON.stringify({ cid, name: 'old' }))
    expect(refusedOf(await pinList([...list, a].join('\n'), `?unchanged-since=${since}`))).toEqual([
      [2, 'somebody else has changed this pin meanwhile'],
    ])
    expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['old', 'new'])
  })

  it('pins the whole content instead of the shards of IPFS Cluster', async () => {
    const shards = ['shard-pin', 'clusterdag-pin'].map((type) => JSON.stringify({ cid: b, type }))
    const meta = JSON.stringify({ cid: a, type: 'meta-pin', mode: 'direct', max_depth: 0, reference: b })
    expect(refusedOf(await pinList([...shards, meta].join('\n')))).toEqual([])
    expect([...(await records()).values()].map(({ pin }) => [String(pin.cid), pin.mode])).toEqual([[a, 'recursive']])
  })

  it('replaces the pinset, and first says what would change', async () => {
    const c = await cidText('c')
    await pinList([a, b].join('\n'))
    const list = `${JSON.stringify({ cid: a, metadata: { k: 'v' } })}\n${c}\n`
    const dry = lines(await pinList(list, '?replace=true&dry-run=true'))
    expect(dry.flatMap(({ changes }) => changes)).toEqual([
      { change: '+', cid: c, name: '' },
      { change: '~', cid: a, name: '' },
      { change: '-', cid: b, name: '' },
    ])
    const refusals = { [`${list}nonsense\n`]: 'because line 3 is wrong', [list.trimEnd()]: 'may be cut off: line 2' }
    for (const [refused, message] of Object.entries(refusals)) {
      const response = await pinList(refused, '?replace=true')
      expect(response.text).toContain(message)
    }
    expect([...(await records()).keys()]).toContain(b)

    expect(refusedOf(await pinList(list, `?replace=true&unchanged-since=${String(dry.at(-1)?.['revision'])}`))).toEqual(
      [],
    )
    expect([...(await records()).values()].map(({ pin }) => pin.metadata)).toEqual([{ k: 'v' }, {}])
  })

  it('refuses wrong lines with their line numbers, and pins the others', async () => {
    const wrong: [string, RegExp][] = [
      ['nonsense', /^not a CID: "nonsense"/],
      ['{"cid":', /^this is not JSON/],
      ['{"name":"n"}', /^the field "cid" is missing/],
      [`{"cid":"${a}","nam":"n"}`, /^a pin has no field "nam"; its fields are .*, name,/],
      [`{"cid":"${a}","metadata":{"k":1}}`, /metadata: must be a text/],
      [`{"cid":"x"}`, /cid: not a CID: "x"/],
      [`{"cid":"${a}","type":"bad-type"}`, /^the type must be "pin"/],
      [`{"cid":"${a}","mode":"sideways"}`, /^the mode must be recursive or direct/],
      [`{"cid":"${a}","name":"${'n'.repeat(1025)}"}`, /^the name is longer than 1024 bytes/],
    ]
    const response = await pinList(['', ...wrong.map(([text]) => text), b].join('\n'))

    expect(refusedOf(response)).toEqual(wrong.map(([, reason], place) => [place + 2, expect.stringMatching(reason)]))
    expect(lines(response).at(-1)).toMatchObject({ recorded: 1 })
    expect([...(await records()).keys()]).toEqual([b])
  })

  it('restores an export with owners, dates and versions, and gives it to another owner', async () => {
    await shared.post(`/pins/${b}`)
    const version = {
      name: 'site',
      owner: 'alice',
      version: 3,
      name_settings: { keep: 2, source: 'nas:/site' },
      partial: true,
    }
    const [newer] = lines(await shared.get('/requests'))
    const successor = newer?.['id']
    const listed = [
      { cid: a, owner: '', timestamp: '2020-01-01T00:00:00.001Z' },
      { cid: a, ...version, successor, timestamp: '2020-01-01T00:00:00.002Z' },
    ]
    expect(refusedOf(await pinList(listed.map((line) => JSON.stringify(line)).join('\n')))).toEqual([])
    const exported = await send(`${url}/state`)
    expect(lines(exported).filter(({ cid }) => cid === a)).toMatchObject(listed)
    expect(lines(await pinList(exported.text)).at(-1)).toMatchObject({ recorded: 3, changed: 0 })

    await shared.clear()
    await pinList(exported.text, '?owner=bob')
    const given = lines(await send(`${url}/state`)).filter(({ cid }) => cid === a)
    expect(given.map(({ owner, successor }) => [owner, successor])).toEqual([
      ['bob', undefined],
      ['bob', undefined],
    ])
  })

  it('imports all versions of an older export, whose lines have `keep` and `source`', async () => {
    const versions = [
      { cid: a, name: 'older', owner: 'alice', version: 1 },
      { cid: b, name: 'older', owner: 'alice', version: 2 },
    ]
    const list = versions.map((line) => JSON.stringify({ ...line, keep: 1, source: 'nas:/site' })).join('\n')
    expect(refusedOf(await pinList(list))).toEqual([])

    const exported = await shared.get('/state')
    expect(lines(exported)).toEqual(
      expect.arrayContaining(versions.map((line): unknown => expect.objectContaining(line))),
    )
    expect(exported.text).not.toMatch(/"keep"|"source"|"successor"/u)
  })

  it('lets a user with the scope pin import and replace only their own requests, without sizes', async () => {
    await shared.addUser('alice', 'pin')
    for (const cid of [a, b]) await pinList(cid, '?owner=bob')
    await pinList(b, '?owner=alice')
    const asAlice = (line: object, query = ''): Promise<RawResponse> =>
      pinList(`${JSON.stringify(line)}\n`, query, { authorization: `Bearer ${tokenOf('alice')}` })

    for (const owner of ['bob', '']) {
      expect(refusedOf(await asAlice({ cid: a, owner }))).toEqual([[1, expect.stringContaining('--owner alice')]])
    }
    expect((await asAlice({ cid: a }, '?owner=bob')).text).toContain('administrator')
    expect((await asAlice({ cid: a }, '?adopt=true')).status).toBe(403)
    expect(refusedOf(await asAlice({ cid: a, bytes: 1 }, '?replace=true'))).toEqual([])
    expect(
      [...(await records()).values()].map(({ pin, requests }) => [pin.bytes, requests.map(({ owner }) => owner)]),
    ).toEqual([
      [undefined, ['bob', 'alice']],
      [undefined, ['bob']],
    ])
  })

  it('refuses the whole list when the options of the query are wrong', async () => {
    const response = await pinList(a, '?expire-at=2020-01-01T00:00:00Z')

    expect(response.status).toBe(400)
    expect(json(response)['message']).toContain('expire')
    expect((await records()).size).toBe(0)
  })

  it('answers 204 for an empty list', async () => {
    expect((await pinList('\n \n')).status).toBe(204)
  })

  it('stops reading a list with too many wrong lines', async () => {
    const response = await pinList(`${a}\n${'<html>\n'.repeat(5000)}`, '', { 'x-pinset-stream-errors': 'inline' })

    expect(refusedOf({ ...response, text: response.text.replace(/\{"stream_error.*\n/u, '') })).toHaveLength(1000)
    expect(response.trailers['x-stream-error']).toMatch(/^line 1002 and all after it were not read/)
  })

  it.each([
    ['is not text', Buffer.from([0xff, 0xfe, 0x00]), /not text in UTF-8/],
    ['has an endless line', 'x'.repeat(300_000), /line 1 is longer than 262144 characters/],
  ])('refuses a body that %s', async (_what, body, message) => {
    const response = await pinList(body)

    expect(response.status).toBe(400)
    expect(json(response)['message']).toMatch(message)
  })

  it('reports the pins that were recorded before the cluster failed', async () => {
    failAfter(cluster, 'pinMany', { items: 1, error: new NoLeaderError('no leader') })
    const response = await pinList(a)

    expect(lines(response).at(-1)).toEqual({
      recorded: 1,
      changed: 1,
      skipped: 0,
      revision: shared.revision(),
      refused: [],
    })
    expect(response.trailers['x-stream-error']).toBe('no leader')
  })
})
