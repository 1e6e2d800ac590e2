/** `readList` and `listedPinReader` together. The tests of `pinset pin import` have the lists of a real Kubo. */
import { listedPinReader } from '@pinset/endpoints'
import { type ListedPin, messageOf } from '@pinset/interface'
import { readList } from '@pinset/sources'
import { readFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'

const A = 'bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'
const DATE = '2021-02-03T04:05:06Z'
const createdMs = Date.parse(DATE)
const page = (count: number): string => JSON.stringify({ count, results: [{ created: DATE, pin: { cid: A } }] })
const NAMED = { cid: A, name: 'a', createdMs }
const FILES = JSON.stringify({ data: { files: [{ name: 'a', cid: A, created_at: DATE }], next_page_token: 'next' } })
const NFT = { cid: A, created: DATE, type: 'directory', pin: { cid: A, name: 'a' }, files: [{ name: 'b' }] }
const B = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'
const COLUMNS =
  'PIN | Repl. Factor: -1 | Allocations: [everywhere] | Recursive | Metadata: no | Exp: ∞ | Added: unknown'
const toMatcher = (each: unknown): unknown => (each instanceof RegExp ? expect.stringMatching(each) : each)

/** The pins and the errors, in order. */
async function read(text: string, size = 65_536): Promise<unknown[]> {
  const bytes = Buffer.from(text)
  const chunks = Array.from({ length: bytes.length / size + 1 }, (_, at) => bytes.subarray(at * size, (at + 1) * size))
  const readLine = listedPinReader({}, { fallback: '' })
  const results: unknown[] = []
  try {
    for await (const lines of readList(Readable.from(chunks))) {
      for (const { text, line } of lines) {
        try {
          const pin = readLine(text)
          results.push(pin && { ...pin, cid: 'cid' in pin ? pin.cid.toString() : null })
        } catch (error) {
          results.push(`${line}: ${messageOf(error)}`)
        }
      }
    }
  } catch (error) {
    results.push(messageOf(error))
  }
  return results
}

function readClusterList(name: string): Promise<unknown[]> {
  const url = new URL(`../../../test/compatibility/ipfs-cluster/lists/${name}.txt`, import.meta.url)
  return read(readFileSync(url, 'utf8'))
}

describe('the formats of lists', () => {
  it.each<[string, string, (object | null)[]]>([
    ['an empty Kubo', '{}\n', []],
    ['an empty service', '{"count":0,"results":[]}', []],
    ['several pages', page(2) + page(1), [{ cid: A, createdMs }, { cid: A }]],
    [
      'a status of IPFS Cluster',
      JSON.stringify({ cid: A, created: DATE, metadata: { count: '7' }, peer_map: {} }, null, 4),
      [{ createdMs, metadata: { count: '7' } }],
    ],
    ['a private status', JSON.stringify({ cid: A, visibility: 'private', peer_map: {} }), [{ visibility: 'private' }]],
    [
      'old pins of IPFS Cluster',
      JSON.stringify([2, 4, 8, 16].map((type) => ({ cid: { '/': A }, type, max_depth: 0 }))),
      [{ cid: A, mode: 'direct' }, { mode: 'recursive' }, null, null],
    ],
    [
      'CSV',
      `\uFEFFName,size,"CID",created_at\r\n"ü, ""b""\r\nc",1,${A},${DATE}\r\n`,
      [{ cid: A, name: 'ü, "b" c', createdMs }],
    ],
    ['CSV with semicolons', `cid;name\nipfs://${A}/x;a,b`, [{ path: `/ipfs/${A}/x`, name: 'a,b' }]],
    ['a wrong row', `cid,name\n${A},a,b\nx,a\n${A},\n`, [/^2: the row must have 2/, /^3: .*not a CID/, { cid: A }]],
    ['an open quote', `cid\n${A}\n"${A}\n`, [{ cid: A }, /line 3 is not closed/]],
    [
      'addresses',
      `/ipfs/${A}/\nipfs://${A}\nhttps://${A}.ipfs.example.org`,
      [{ cid: A }, { cid: A }, { cid: A, origins: ['https://example.org'] }],
    ],
    [
      'paths',
      `/ipns/${A}\nhttps://example.org/ipfs/${A}/a%20b`,
      [
        { cid: null, path: `/ipns/${A}` },
        { cid: null, path: `/ipfs/${A}/a b` },
      ],
    ],
    ['wrong JSON', `[\n{"cid":"x"},\n{"cid":"${A}"},\n?,\n{"cid":"${A}"}]`, [/^2: /, { cid: A }, /cut off in line 4/]],
    [
      'the pins of Pinata, without deleted ones',
      JSON.stringify({
        count: 2,
        rows: [null, DATE].map((date) => ({
          id: '1',
          ipfs_pin_hash: A,
          date_pinned: DATE,
          date_unpinned: date,
          metadata: { name: 'a', keyvalues: null },
          regions: [{}],
        })),
      }),
      [NAMED, null],
    ],
    ['the files of Pinata', FILES + JSON.stringify({ data: { files: [], next_page_token: null } }), [NAMED]],
    ['a page that names a next page', FILES, [NAMED, /names a next page/]],
    ['the lines of Storacha', `{"root":"${A}","shards":[]}\n{"root":{"/":"${A}"}}\n`, [{ cid: A }, { cid: A }]],
    [
      'a page of Storacha',
      JSON.stringify({ size: 1, results: [{ root: { '/': A }, insertedAt: DATE }] }),
      [{ cid: A, createdMs }],
    ],
    [
      'a line of Storacha with dates',
      JSON.stringify({ insertedAt: DATE, root: { '/': A }, shards: [{ '/': A }], updatedAt: '2022-01-01T00:00:00Z' }),
      [{ cid: A, createdMs }],
    ],
    ['a page of nft.storage', JSON.stringify({ ok: true, value: [NFT] }), [NAMED]],
    [
      'a record of nft.storage without a name',
      JSON.stringify({ ...NFT, scope: 'session', size: 1, pin: { cid: A, status: 'pinned' }, deals: [] }),
      [{ cid: A, name: '', createdMs }],
    ],
    ['a line of nft.storage', JSON.stringify(NFT), [NAMED]],
    [
      'a part of the files of Lighthouse',
      JSON.stringify({ fileList: [{ cid: A, fileName: 'a', createdAt: createdMs }], totalFiles: 2 }),
      [NAMED, /only 1 of 2 pins/],
    ],
    ['CSV with foreign columns', `File Name,ipfs_pin_hash,date_pinned\na,${A},${DATE}\n`, [NAMED]],
    ['CSV with a private pin', `cid, Visibility\n${A},Private\n`, [{ cid: A, visibility: 'private' }]],
    ['a wrong foreign date', JSON.stringify({ cid: A, created: '2021-99-99' }), [{ cid: A }]],
    ['a misspelled option', JSON.stringify({ cid: A, visibilty: 'private' }), [/no field "visibilty"/]],
    [
      'an option in a foreign pin',
      JSON.stringify({ cid: A, created: DATE, visibility: 'private' }),
      [/no field "created"/],
    ],
    ['an unknown page', JSON.stringify({ count: 1, things: [{ cid: A }] }), [/no field "count"/]],
    ['a missing page', page(2), [{ cid: A }, /only 1 of 2 pins/]],
    [
      'an array of CIDs',
      `\uFEFF["${A}", {"/": "${B}"},\n"/ipfs/${A}/a b"]`,
      [{ cid: A }, { cid: B }, { path: `/ipfs/${A}/a b` }],
    ],
    ['an array with other values', `["",\n7,\nnull,\n["${A}"]]`, [/^1: /, /^2: /, /^3: /, /^4: /]],
    ['the strings of jq', `"${A}"\n"${B}"\n"${A}\n`, [{ cid: A }, { cid: B }, /^3: /]],
    ['a link with an option', JSON.stringify({ '/': A, visibility: 'private' }), [/no field "\/"/]],
    ['an error of `ipfs refs`', JSON.stringify({ Ref: '', Err: 'not found' }), [/^1: not found$/]],
    ['a root that was not pinned', JSON.stringify({ Root: { Cid: { '/': A }, PinErrorMsg: 'gone' } }), [/^1: gone$/]],
    ['an added file whose name looks like a header', `added ${A} a,cid\n`, [{ cid: A, name: 'a,cid' }]],
    [
      'added files without their folder',
      `added ${B} a\nadded ${A} a/b\n`,
      [{ name: 'a' }, null, /"a" from line 2 on were not/],
    ],
    ['a cut-off line of `ipfs add`', `added ${A} a\nadded ${B} pho`, [{ name: 'a' }, /cut off: line 2/]],
    ['a pin with a slash in its name', JSON.stringify({ name: 'a/b', cid: A }), [{ cid: A, name: 'a/b' }]],
    [
      'a version with its name first',
      JSON.stringify({ name: 'a/b', cid: A, version: 3 }),
      [{ name: 'a/b', version: 3 }],
    ],
    ['a name with the separator of the columns', `${A} | a | PIN | b | ${COLUMNS}\n`, [{ name: 'a | PIN | b' }]],
    ['a cut-off name', `${A} direct a\n${A} direct b`, [{ name: 'a' }, /cut off: line 2/]],
  ])('reads %s, in chunks of any size', async (_what, text, wanted) => {
    const results = wanted.map(toMatcher)
    for (const size of [1, 7, 65_536]) expect(await read(text, size)).toMatchObject(results)
  })

  it('reads the indented pins of ipfs-cluster-ctl like an export', async () => {
    const text = readFileSync(
      new URL('../../../test/compatibility/ipfs-cluster/export.ndjson', import.meta.url),
      'utf8',
    )
    const indented = text.replaceAll(/.+/gu, (line) => JSON.stringify(JSON.parse(line), null, 4))
    expect(await read(indented)).toEqual(await read(text))
  })

  it('reads the text of `ipfs-cluster-ctl pin ls` like its JSON, or refuses a line that lacks an option', async () => {
    const pins = (await readClusterList('pin-ls-json')) as (ListedPin | null)[]
    const wanted = pins.map((pin) => {
      if (pin === null) return null

      const { cid, name, mode, replicationFactorMin, replicationFactorMax, createdMs, metadata, expireAtMs } = pin
      const isComplete = Object.keys(metadata).length === 0 && expireAtMs === null
      const shown = { cid, name, mode, replicationFactorMin, replicationFactorMax, createdMs }
      return isComplete ? shown : toMatcher(/--enc=json pin ls/u)
    })

    // IPFS Cluster calls the root of a sharded pin direct.
    expect(wanted).toContainEqual(expect.objectContaining({ name: 'film', mode: 'recursive' }))
    expect(await readClusterList('pin-ls-text')).toMatchObject(wanted)
  })

  it.each(['add-text', 'add-json'])('takes only the folder from the list %s of ipfs-cluster-ctl', async (name) => {
    expect(await readClusterList(name)).toMatchObject([null, null, null, { name: 'photos', mode: 'recursive' }])
  })

  it('reads the status of ipfs-cluster-ctl only as JSON', async () => {
    expect(await readClusterList('status-json')).toMatchObject([
      { name: 'holiday ü/2024', metadata: { app: 'photos' } },
    ])
    expect(await readClusterList('status-text')).toEqual([toMatcher(/^1: .*`pin ls`/u), toMatcher(/^2: /u)])
  })

  it('limits the folders that wait for their line', async () => {
    const lines = Array.from({ length: 1100 }, (_, at) => `added ${A} ${`${at}`.padEnd(1000, 'n')}/file\n`)
    expect((await read(lines.join(''))).at(-1)).toContain('too many folders')
  })

  it('reports an error wherever JSON is cut off', async () => {
    for (const text of [page(1), `{"Keys":{"${A}":{"Type":"direct"}}}`, `[{"cid":"${A}"}]`]) {
      for (let end = 1; end < text.length; end += 1) {
        expect((await read(text.slice(0, end))).at(-1)).toBeTypeOf('string')
      }
    }
  })

  it('limits the fields of a page, which stay in memory', async () => {
    const fields = Array.from({ length: 200 }, (_, at) => `"rows":[{"cid":"${A}"}],"field${at}":0`)
    expect((await read(`{${fields.join()}}`)).at(-1)).toContain('too many fields')
  })

  it('limits the size of a pin, but not of a document', async () => {
    expect(await read(`[{"name":"${'n'.repeat(400_000)}"}]`)).toEqual([expect.stringContaining('is longer than')])
    const pins = Array.from({ length: 400 }, () => ({ cid: A, name: 'n'.repeat(1000) }))
    expect(await read(JSON.stringify(pins))).toMatchObject(pins)
  })
})
