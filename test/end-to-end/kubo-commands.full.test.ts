/**
 * Sends the same commands to a real Kubo and to the IPFS proxy, in front of the built-in node and in front of another
 * Kubo.
 */
import { once } from 'node:events'
import { chmodSync, mkdirSync, readFileSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { COMMANDS, KUBO_ROUTES } from '../../packages/api/src/ipfs-proxy/commands.ts'
import { hasKubo, ipfs, TestKubo } from '../support/kubo/test-kubo.ts'
import { bytesOf, cidOf, inlineCidOf, SpawnedCluster } from '../support/processes/spawned-cluster.ts'

const NODES = ['the built-in node', 'Kubo'] as const

/** A value for each option that is not a flag. A flag is tried with `true`, with `false` and without a value. */
const VALUES: Readonly<Record<string, string>> = Object.fromEntries(
  `api=/ip4/127.0.0.1/tcp/1 api-auth=bearer:a config=a config-file=a repo-dir=a cid-base=base36 encoding=text timeout=1m
  chunker=size-3 cid-version=1 hash=blake3 ignore=a ignore-rules-path=a inline-limit=9 max-directory-links=1 max-file-links=2
  max-hamt-fanout=8 mode=384 mtime=1 mtime-nsecs=1 pin-name=a stdin-name=a to-files=/a cid-codec=json mhlen=24 mhtype=sha2-512
  block/put:format=v0 length=3 offset=2 output-codec=dag-cbor input-codec=json store-codec=dag-json files/stat:hash= output=a
  format=<src>:<linkname> compression-level=1 peerid-base=base36 name=al type=direct max-depth=2 dht-record-count=1 dht-timeout=1s`
    .split(/\s+/u)
    .map((pair) => pair.split('=') as [string, string]),
)

/** Clients send an empty value for "not set", and also these values. */
const OTHER_VALUES: Readonly<Record<string, readonly string[]>> = {
  'cid-version': ['0', '-1'],
  'compression-level': ['0', '-1'],
  length: ['0'],
  'max-depth': ['0', '-1'],
  'max-directory-links': ['0'],
  'max-file-links': ['0'],
  mhlen: ['-1'],
  name: ['none'],
  offset: ['0'],
}
/** The response of these commands is the content, which has no encoding. */
const SENDS_BYTES = new Set(['block/get', 'cat', 'dag/export', 'dag/get', 'get'])

/** The options that the proxy refuses, besides `encoding`. With a Kubo behind it, those with a star work. */
const REFUSED: Readonly<Record<string, string>> = {
  add: 'fast-provide-wait inline mode mtime mtime-nsecs nocopy to-files',
  'dag/import': 'fast-provide-wait',
  id: 'peerid-base*',
  'pin/add': 'fast-provide-wait offline local',
  'pin/update': 'fast-provide-wait offline local',
}

interface Sample {
  /** With `$ALBUM` and the other names of `cids`. */
  readonly query?: string
  readonly upload?: () => string | Uint8Array<ArrayBuffer>
  /** Calls that restore the pins before each try. They may fail. */
  readonly before?: readonly string[]
  /**
   * The part of the response that must be equal.
   *
   * @default all
   */
  readonly compared?: 'last value' | 'field names' | 'nothing'
}

const SAMPLES: Readonly<Record<string, Sample>> = {
  add: { query: 'chunker=size-2', upload: () => 'some text' },
  'block/get': { query: 'arg=$DATA' },
  'block/put': { upload: () => Uint8Array.of(10, 2, 8, 1) },
  'block/stat': { query: 'arg=$ALBUM/big' },
  cat: { query: 'arg=$ALBUM/a.txt&arg=/ipfs/$ALBUM/sub/b.txt' },
  'dag/export': { query: 'arg=$ALBUM' },
  'dag/get': { query: 'arg=$DATA/a' },
  'dag/import': { upload: () => archive },
  'dag/put': { upload: () => '{"b":[1,null]}' },
  'dag/resolve': { query: 'arg=$DATA/a/b' },
  'dag/stat': { query: 'arg=$ALBUM&arg=$ALBUM/sub', compared: 'last value' },
  'files/stat': { query: 'arg=/ipfs/$ALBUM/big' },
  get: { query: 'arg=$ALBUM/a.txt', compared: 'nothing' },
  id: { compared: 'field names' },
  ls: { query: 'arg=$ALBUM&arg=$ALBUM/big' },
  'pin/add': { query: 'arg=$ONE', before: ['pin/rm?arg=$ONE'], compared: 'last value' },
  'pin/ls': { query: 'arg=$ALBUM' },
  'pin/rm': { query: 'arg=$ONE', before: ['pin/add?arg=$ONE'] },
  'pin/update': { query: 'arg=$ONE&arg=$TWO', before: ['pin/add?arg=$ONE', 'pin/rm?arg=$TWO'] },
  refs: { query: 'arg=$DATA&arg=$ALBUM&recursive=true' },
  resolve: { query: 'arg=/ipfs/$ALBUM/sub' },
  version: { compared: 'field names' },
  'repo/stat': { compared: 'field names' },
  'repo/gc': { compared: 'nothing' },
}

/** The response of Kubo to `commands`. */
interface CommandTree {
  readonly Name: string
  readonly Options: readonly { readonly Names: string[] }[]
  readonly Subcommands: readonly CommandTree[]
}

const stack = new AsyncDisposableStack()
const cids: Record<string, string> = {}
const urls = { oracle: '', 'the built-in node': '', Kubo: '' }
/** By the URL of the proxy. Some commands need an administrator. */
const tokens = new Map<string | undefined, string>()
let directory = ''
let archive = new Uint8Array()
let kuboCommands: CommandTree

const filled = (template: string): string => template.replaceAll(/\$([A-Z]+)/gu, (_, name: string) => cids[name] ?? '')

async function run(url: string, line: string, input = ''): Promise<{ output: string; error: string; code: unknown }> {
  const child = ipfs(url, ...filled(line).split(' '))
  child.stdin.on('error', () => {}).end(filled(input))
  const [output, error, [code]] = await Promise.all([buffer(child.stdout), text(child.stderr), once(child, 'close')])
  return { output: output.toString('latin1'), error, code }
}

async function post(url: string, call: string, upload?: string | Uint8Array<ArrayBuffer>) {
  const body = new FormData()
  body.append('file', new Blob([upload ?? '']), 'file')
  const response = await fetch(`${url}/api/v0/${filled(call)}`, {
    method: 'POST',
    headers: tokens.has(url) ? { authorization: `Bearer ${tokens.get(url)}` } : {},
    ...(upload !== undefined && { body }),
  })
  const bytes = Buffer.from(await response.arrayBuffer())
  return { isOk: response.ok, type: response.headers.get('content-type') ?? '', text: bytes.toString('latin1') }
}

function comparable(response: Awaited<ReturnType<typeof post>>, { compared }: Sample): unknown {
  if (!response.isOk) return 'failed'
  if (compared === 'nothing') return response.type.includes('gzip')
  if (!response.type.startsWith('application/json')) return response.text
  const lines = response.text.split('\n').filter((line) => line !== '')
  // Kubo has `Ratio` with 32 bits.
  const values = lines.map(
    (line) =>
      JSON.parse(line, (key, value) => (key === 'Ratio' ? Math.fround(value as number) : (value as unknown))) as object,
  )
  if (compared === 'field names') return values.map((value) => Object.keys(value).sort())
  return compared === 'last value' ? values.at(-1) : values
}

/**
 * All names of each option that Kubo has for the command, or for a command above it. The first name is the long one.
 */
function optionsOf({ Options, Subcommands }: CommandTree, [word, ...rest]: readonly string[]): string[][] {
  const below = Subcommands.filter(({ Name }) => Name === word).flatMap((each) => optionsOf(each, rest))
  return [...Options.map(({ Names }) => Names), ...below]
}

describe.skipIf(!hasKubo)('the IPFS proxy', () => {
  beforeAll(async () => {
    // The settings of the Kubo behind the proxy must not change any CID.
    const config = { Import: { HashFunction: 'blake3', CidVersion: 1 } }
    const [oracle, behind] = await Promise.all([TestKubo.start(), TestKubo.start({ config })])
    for (const kubo of [oracle, behind]) stack.use(kubo)
    const [first, second] = [stack.use(new SpawnedCluster()), stack.use(new SpawnedCluster())]
    const kuboUrl = await behind.url()
    const peers = await Promise.all([first.add([]), second.add(['--ipfs', kuboUrl])])
    urls.oracle = await oracle.url()
    for (const [index, node] of NODES.entries()) urls[node] = peers[index]?.runFile.ipfsProxy ?? ''
    for (const { runFile, token } of peers) tokens.set(runFile.ipfsProxy, token)
    kuboCommands = JSON.parse(await oracle.call('commands')) as CommandTree

    ;({ directory } = first)
    const album = join(directory, 'album')
    for (const name of ['sub/deep', 'empty']) mkdirSync(join(album, name), { recursive: true })
    const files = { 'a.txt': 'first\n', big: bytesOf('big', 600_000), 'sub/b.txt': 'second\n', 'sub/deep/c': 'c' }
    for (const [name, content] of Object.entries(files)) writeFileSync(join(album, name), content)
    chmodSync(join(album, 'big'), 0o2750)
    utimesSync(join(album, 'big'), 1e9, 1e9 + 0.123_456)
    symlinkSync('a.txt', join(album, 'link'))
    const steps: readonly (readonly [string, string, string?])[] = [
      ['ALBUM', `add -rQ --preserve-mode --preserve-mtime --pin-name=album ${album}`],
      ['SHARDS', `add -rQ --cid-version=1 --max-directory-links=2 --max-hamt-fanout=8 ${album}`],
      ['DATA', 'dag put --pin', '{"a":{"b":1,"none":null},"album":{"/":"$ALBUM"},"list":[{"/":"$SHARDS"}]}'],
      ['ONE', 'add -Q --pin=false', 'one'],
      ['TWO', 'add -Q --pin=false', 'two'],
    ]
    for (const [name, line, input] of steps) {
      const [expected, ...others] = await Promise.all(Object.values(urls).map((url) => run(url, line, input)))
      expect(others).toEqual([expected, expected])
      cids[name] = expected?.output.trim() ?? ''
    }
    cids['INLINE'] = inlineCidOf('x'.repeat(128))
    cids['UNKNOWN'] = cidOf('nobody has this')
    archive = new Uint8Array(Buffer.from((await post(urls.oracle, 'dag/export?arg=$ALBUM/sub')).text, 'latin1'))
    writeFileSync(join(directory, 'sub.car'), archive)
  })
  afterAll(() => stack.disposeAsync())

  describe('with the command line of Kubo', () => {
    it.each([
      'add -r --empty-dirs=false -Q DIR/album',
      'add -r --preserve-mode -Q DIR/album',
      'add -w --cid-base=base32 DIR/album/a.txt DIR/album/big',
      'add --silent DIR/album/a.txt',
      'add --offline < text',
      'add -w < text',
      'add --stdin-name=note < text',
      'block put --cid-codec=json --cid-base=base64url --pin < 1',
      'block stat $DATA/a/b',
      'cat < $ALBUM/a.txt $SHARDS/sub/b.txt',
      'cat --offline ipfs://$ALBUM/a.txt',
      'dag get $DATA/a/b',
      'dag get $DATA/a/none',
      'dag get $DATA/list/0/sub',
      'dag import --stats DIR/sub.car',
      'dag import --pin-roots=false --stats DIR/sub.car',
      'dag resolve $DATA/album/sub',
      'dag resolve --cid-base=base36 $DATA/a/b',
      'dag stat $ALBUM',
      'dag stat $DATA $SHARDS',
      'files stat /ipfs/$ALBUM',
      'files stat /ipfs/$ALBUM/link',
      'files stat --with-local --hash /ipfs/$SHARDS',
      'ls -lv $ALBUM',
      'ls $SHARDS $ALBUM/empty',
      'ls --resolve-type=false --size=false $SHARDS',
      'pin add $INLINE',
      'pin ls --names --cid-base=base32 $ALBUM',
      'refs $ALBUM',
      'refs -re $SHARDS',
      'refs -ru $DATA $ALBUM',
      'refs -ru --max-depth=2 $DATA $ALBUM',
      'resolve /ipfs/$DATA/a/b',
      'resolve /ipfs/$DATA/album',
    ])('prints the same as Kubo for %s', async (example) => {
      const [line = '', input = ''] = example.replaceAll('DIR', directory).split(' < ')
      const results = await Promise.all(Object.values(urls).map((url) => run(url, line, input.replaceAll(' ', '\n'))))
      expect(results[0]).toMatchObject({ code: 0 })
      expect(results.slice(1)).toEqual([results[0], results[0]])
    })

    it('saves folders and compressed files', async () => {
      const [url, saved] = [urls['the built-in node'], join(directory, 'saved')]
      for (const options of [`$ALBUM -o ${saved}`, `-C $ALBUM/a.txt -o ${saved}`, `-aC -l=1 $ALBUM -o ${saved}`]) {
        expect(await run(url, `get ${options}`)).toMatchObject({ code: 0 })
      }
      expect(readFileSync(join(saved, 'sub', 'b.txt'), 'utf8')).toBe('second\n')
      expect(gunzipSync(readFileSync(`${saved}.gz`)).toString()).toBe('first\n')
      expect(gunzipSync(readFileSync(`${saved}.tar.gz`)).toString()).toMatch(/sub\/b\.txt\0+[^]*?second\n/u)
    })

    it.each([
      ['files ls /', /no MFS.*Use `add`.*ipfs\.api/u],
      ['files stat /', /no MFS.*ipfs\.api/u],
      ['name resolve example.org', /no IPNS.*pinset publish/u],
      ['cat /ipns/example.org', /no IPNS.*ipfs\.api/u],
      ['key list', /keys of IPNS.*API of that Kubo/u],
      ['stats bw', /does not have the command "stats\/bw".*ipfs\.api/u],
    ])('says why the built-in node cannot run %s', async (line, message) => {
      const url = urls['the built-in node']
      expect((await run(url, `--api-auth=bearer:${tokens.get(url)} ${line}`)).error).toMatch(message)
    })
  })

  it.each(NODES)('with %s, names each file of an upload without names after its CID', async (node) => {
    const part = (content: string): string =>
      `--b\r\nContent-Disposition: form-data; name="file"; filename=""\r\n\r\n${content}\r\n`
    const add = async (url: string, query: string, contents: readonly string[]): Promise<unknown> => {
      const headers = { 'content-type': 'multipart/form-data; boundary=b' }
      const body = `${contents.map(part).join('')}--b--\r\n`
      const response = await fetch(`${url}/api/v0/add?${query}`, { method: 'POST', headers, body })
      return comparable({ isOk: response.ok, type: 'application/json', text: await response.text() }, {})
    }
    for (const [query, contents] of [
      ['', ['x', 'y', 'x']],
      ['wrap-with-directory', ['x', 'y']],
    ] as const) {
      expect(await add(urls[node], query, contents)).toEqual(await add(urls.oracle, query, contents))
    }
  })

  it.each(NODES)('with %s, ends the search for unknown content at `offline` and at `timeout`', async (node) => {
    for (const command of ['block/stat', 'cat', 'dag/get', 'dag/stat', 'files/stat', 'get', 'ls', 'refs']) {
      const call = `${command}?arg=/ipfs/$UNKNOWN`
      expect((await post(urls[node], `${call}&offline=true`)).text).toContain('not found locally')
      expect((await post(urls[node], `${call}&timeout=20ms`)).text).toContain('deadline exceeded')
    }
    expect((await post(urls[node], 'pin/ls?arg=$ALBUM/sub&offline=true')).text).toContain('offline is not supported')
    const inFolder = `arg=${cids['ALBUM']?.slice(0, -2)}11/sub&timeout=20ms`
    expect((await post(urls[node], `pin/ls?${inFolder}`)).text).toContain('no response in time')
  })

  it.each(NODES)('with %s, refuses to sort a list by size if it is a stream, or has no sizes', async (node) => {
    for (const option of ['stream=true', 'size=false']) {
      expect((await post(urls[node], `ls?arg=$ALBUM&sort-size&${option}`)).text).toContain('sort-size does not work')
    }
  })

  it.each(NODES)('with %s, pins nothing for a flag without a value', async (node) => {
    const { Hash } = JSON.parse((await post(urls[node], 'add?n', 'only its hash')).text) as { Hash: string }
    expect((await post(urls[node], `pin/ls?arg=${Hash}`)).text).toContain('is not pinned')
  })

  it.each(NODES)('with %s, accepts the settings that kubo-rpc-client puts into its URLs', async (node) => {
    for (const call of [
      'pin/add?arg=$ONE&recursive=true&stream=true',
      'pin/ls?arg=$ONE&paths=$ONE&stream=true',
      'block/get?arg=$DATA&path=/a&local-resolve=true&headers=[object+Object]',
      'dag/resolve?arg=$DATA/a&path=/a',
    ]) {
      expect(await post(urls[node], call), call).toMatchObject({ isOk: true })
    }
  })

  it.each(NODES)('with %s, limits how often `refs` repeats the links of a block', async (node) => {
    const url = urls[node]
    let link: unknown = { '/': cids['ONE'] }
    for (let level = 0; level < 3; level += 1) {
      const { text: stored } = await post(url, 'dag/put', JSON.stringify(Array.from({ length: 30 }, () => link)))
      link = (JSON.parse(stored) as { Cid: unknown }).Cid
    }
    const call = `refs?recursive=true&arg=${(link as { '/': string })['/']}`
    expect((await post(url, call)).text).toMatch(/too often; add the option unique"\}\n$/u)
    expect((await post(url, `${call}&unique=true`)).text.trim().split('\n')).toHaveLength(3)
  })

  it('has a sample for each command that does not need an administrator', () => {
    const passedOn = KUBO_ROUTES.filter(({ scope }) => scope !== 'admin').map(({ path }) =>
      path.slice('/api/v0/'.length),
    )
    const commands = [...Object.keys(COMMANDS), ...passedOn]
    expect(commands.sort()).toEqual([...Object.keys(SAMPLES), 'name/resolve'].sort())
  })

  it.each(Object.entries(SAMPLES))(
    'responds like Kubo to each option of %s, or refuses it',
    async (command, sample) => {
      const refused = { 'the built-in node': new Set<string>(), Kubo: new Set<string>() }
      const options = [...optionsOf(kuboCommands, command.split('/')), ['no-such-option']]
      expect(options.flat()).toEqual(expect.arrayContaining(['cid-base', 'enc', 'offline']))
      for (const [long = '', ...short] of options) {
        const value = VALUES[`${command}:${long}`] ?? VALUES[long] ?? ''
        const usual = [long, ...short].map((name) => [name, value])
        const others = value === '' ? ['true', 'false', 'tRUE'] : ['', ...(OTHER_VALUES[long] ?? [])]
        for (const [name = '', given = ''] of [...usual, ...others.map((other) => [long, other])]) {
          // Kubo has no response of its own for a time limit that is over or malformed.
          if (long === 'timeout' && given !== value) continue
          const query = new URLSearchParams(filled(sample.query ?? ''))
          query.delete(long)
          query.set(name, given)
          const ask = async (url: string): ReturnType<typeof post> => {
            for (const call of sample.before ?? []) await post(url, call)
            return await post(url, `${command}?${query.toString()}`, sample.upload?.())
          }
          const asking = Promise.all(NODES.map(async (node) => ({ node, ...(await ask(urls[node])) })))
          const [expected, responses] = await Promise.all([ask(urls.oracle), asking])
          // The proxy may be more tolerant than Kubo.
          if (!expected.isOk && value !== '' && given !== value) continue

          for (const { node, ...response } of responses) {
            const isRefused = !response.isOk && /option \S+ is not supported[:, ]+\w+/u.test(response.text)
            if (isRefused) refused[node].add(long)
            // As text, the responses of two nodes differ in their ids and sizes.
            if (isRefused || (long === 'encoding' && !SENDS_BYTES.has(command))) continue
            const found = comparable(response, sample)
            expect.soft(found, `${node}: ${name}=${given}`).toEqual(comparable(expected, sample))
          }
        }
      }
      const names = (REFUSED[command] ?? '').split(' ').filter((name) => name !== '')
      const isPassedOn = command === 'id' || command === 'version'
      const encoding = SENDS_BYTES.has(command) ? [] : ['encoding']
      expect(refused).toEqual({
        'the built-in node': new Set([...encoding, ...names.map((name) => name.replace('*', ''))]),
        Kubo: new Set([...(isPassedOn ? [] : encoding), ...names.filter((name) => !name.endsWith('*'))]),
      })
    },
  )
})
