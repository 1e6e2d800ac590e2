import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { inlineCidOf, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

/** The date of each pin in a list, in Unix milliseconds, by CID. */
function datesIn(text: string): Record<string, number> {
  const lines = text.split('\n').filter((line) => line !== '')
  const pins = lines.map((line) => JSON.parse(line) as { cid: string; timestamp: string })
  return Object.fromEntries(pins.map(({ cid, timestamp }) => [cid, Date.parse(timestamp)]))
}

describe('the dates of pins (N=1)', () => {
  let cluster: SpawnedCluster
  let peer: SpawnedPeer

  beforeAll(async () => {
    cluster = await SpawnedCluster.of(1)
    peer = cluster.peer(1)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  async function request(method: string, path: string, body: FormData | string | null = null): Promise<string> {
    const response = await peer.fetch(path, { method, body })
    const text = await response.text()
    expect(response.status, text).toBe(200)
    return text
  }

  const dates = async (): Promise<Record<string, number>> => datesIn(await request('GET', '/allocations'))

  async function add(name: string, text: string, query = ''): Promise<string> {
    const form = new FormData()
    form.append('file', new Blob([text]), name)
    return (JSON.parse(await request('POST', `/add?name=${name}${query}`, form)) as { cid: string }).cid
  }

  it('return with an import, so rm --keep 1 keeps the newest version', async () => {
    const versions: string[] = []
    for (const number of [1, 2, 3, 4]) versions.push(await add('report', `version ${number}`))
    const file = join(cluster.directory, 'pins.ndjson')
    await peer.must('state', 'export', '--pins-only', file)
    const exported = datesIn(readFileSync(file, 'utf8'))

    for (const cid of versions) await request('DELETE', `/pins/${cid}`)
    await peer.must('state', 'import', file)
    expect(await dates()).toEqual(exported)
    // This version has the CID and the options of a listed one, but another date.
    await add('report', 'version 2')
    await peer.must('state', 'import', '--replace', '--yes', file)
    expect(await dates()).toEqual(exported)

    await peer.must('rm', 'report', '--keep=1')
    expect(await peer.must('cat', 'report')).toBe('version 4')
  })

  it('come from an export of IPFS Cluster', async () => {
    const list = readFileSync(join(import.meta.dirname, '..', 'compatibility', 'ipfs-cluster', 'export.ndjson'), 'utf8')
    await request('POST', '/pins', list)
    const withoutShards = list.split('\n').filter((line) => /"type":"(?:meta-)?pin"/u.test(line))
    expect(await dates()).toMatchObject(datesIn(withoutShards.join('\n')))
  })

  it('stay when options change', async () => {
    const cid = await add('options', 'options')
    const identity = async (): Promise<unknown> => {
      const { id, created } = JSON.parse(await request('GET', '/requests?name=options')) as Record<string, unknown>
      return [id, created]
    }
    const before = await identity()
    await add('a-copy', 'options')
    await request('POST', `/pins/${cid}?name=other`)
    for (const query of ['replication=1', 'expire-in=1h', 'meta-a=b', `pin-update=${cid}`]) {
      await request('POST', `/pins/${cid}?name=options&${query}`)
    }
    await request('POST', '/pins?replication=-1&name=options', `${cid}\n`)
    expect(await identity()).toEqual(before)
  })

  it('are renewed when an old version is added again, or is the target of pin update', async () => {
    const [a, b] = [await add('site', 'A'), await add('site', 'B')]
    await add('site', 'A')
    expect(await peer.must('cat', 'site')).toBe('A')
    await request('POST', `/pins/${b}?pin-update=${a}`)
    expect(await peer.must('cat', 'site')).toBe('B')
  })

  it('are renewed when a pin gets the name of other pins', async () => {
    const draft = await add('draft', 'the draft')
    await add('live', 'a quick fix')
    await request('POST', `/pins/${draft}?name=live`)
    await peer.must('rm', 'live', '--keep=1')
    expect(await peer.must('cat', 'live')).toBe('the draft')
  })

  it('never put a listed pin with an impossible date ahead of later versions', async () => {
    const listed = ['2999-01-01T00:00:00Z', '2998-01-01T00:00:00Z', '1960-01-01T00:00:00Z', '0001-01-01T00:00:00Z']
    const lines = listed.map((timestamp) => JSON.stringify({ cid: inlineCidOf(timestamp), name: 'odd', timestamp }))
    const file = join(cluster.directory, 'odd.ndjson')
    writeFileSync(file, `${lines.join('\n')}\n`)
    await peer.must('state', 'import', file)
    expect((await peer.cli('state', 'import', file)).stderr).toContain('has all pins of the list already')

    // Nobody knows which of the two future dates is the newer one.
    expect((await peer.cli('rm', 'odd', '--keep=1', '--wait')).stderr).toContain('2 versions of odd stay')
    const pins = await peer.pins()
    expect(listed.map((timestamp) => pins.has(inlineCidOf(timestamp)))).toEqual([true, true, false, false])
    await add('odd', 'added later')
    expect(await peer.must('cat', 'odd')).toBe('added later')
  })
})
