/** A command checks all its arguments before its first write. */
import { readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it, onTestFailed } from 'vitest'

import { Context } from '../../packages/cli/src/context.ts'
import type { Io } from '../../packages/cli/src/io.ts'
import { createProgram } from '../../packages/cli/src/program.ts'
import { cidText, folderToCar, type InProcessPeer, startPeer, until } from '../support/peers/index.ts'
import { isWindows } from '../support/tools.ts'

const CID = await cidText('new')
const DENIED = await cidText('denied')
const LONG = 'x'.repeat(1100)

/** For each command: arguments of which only the last is wrong, and a part of the error. `~` is a folder with files. */
const WRONG: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  add: {
    '~/new ~/missing': 'missing',
    '~/new ~/other/new': 'both be versions',
    '~/new ~/other/site': 'comes from',
    '~/new --allocations p0,nobody': 'nobody',
    '~/new --metadata a=1 --metadata b': 'key=value',
    '~/new --wait-timeout soon': 'soon',
    '~/new --no-pin --expire-in 1h': '--no-pin',
    '~/new --no-pin --replication 1': '--no-pin',
    '~/new --no-pin --allocations p0': '--no-pin',
    '~/new --replication 1 --rmin 2': 'cannot be used with',
    '~/new --no-pin --wait': 'needs a pin',
    '~/new --no-wait --wait-timeout 1m': 'no effect',
    '--format car ~/good.car --hash blake3': 'keeps its blocks',
    '--format car ~/good.car --exclude a': 'keeps its blocks',
    '--format car ~/good.car ~/missing': 'missing',
    '--format car ~/good.car ~/text': 'CAR',
    ...(!isWindows && { '--dereference-symlinks ~/new ~/broken': 'broken' }),
  },
  'pin add': {
    [`${CID} --wait --wait-limit many`]: 'many',
    [`${CID} --wait-limit 1`]: 'without --wait',
    [`${CID} --origin /nothing/p2p/x`]: 'nothing',
  },
  'pin update': { 'site live/missing': 'missing', [`site ${CID} --if-newest what`]: 'what' },
  'pin set': { 'site --public --rmin 3 --rmax 2': 'do not fit', 'site@1 --public --keep 1': '--keep' },
  'pin rm': { 'site missing': 'missing' },
  rm: {
    [`site ${CID}`]: 'not pinned',
    'site live/index.html': 'as a whole',
    'site --wait-timeout 1m': 'without --wait',
    'site --successor missing': 'missing',
    'site live --successor live': 'successor',
    'block site --successor top': 'first block',
  },
  undelete: { 'old missing': 'missing', [`old --name ${LONG}`]: 'name' },
  rollback: { 'site 9': '9' },
  rename: { 'site live': 'live', [`site ${LONG}`]: 'name' },
  link: { 'site/missing': 'missing' },
  publish: {
    'site --ipns --export-key ~/missing/key': 'cannot save the key',
    'site --ipns --export-key ~/text/key': 'cannot save the key',
    'site --ipns --export-key ~/text': 'exists',
    'site --ipns --export-key=': 'cannot save the key',
    'site --ipns --export-key ~/key --key ~/text': 'key',
    '--pinset --export-key ~/missing/key': 'cannot save the key',
    'site --ipns --domain no_host': 'not a domain',
    'site --ipns --replace': 'without --domain',
    'site --domain a.test --domain no_host': 'not a domain',
    'site --domain b.test --domain LIVE.test': 'already serves',
    'site --ipns --domain live.test': 'already serves',
  },
  unpublish: {
    'live --domain live.test --domain missing.test': 'missing.test',
    'live --export-key ~/missing/key': 'cannot save the key',
    'live --ipns --delete-key --domain missing.test': 'missing.test',
    'live --domain live.test --export-key ~/key': '--ipns',
    'live --domain live.test --delete-key': '--ipns',
  },
  follow: { 'http://127.0.0.1:1 --name friend --token-file ~/missing': '--token-file', '--keep 3': 'give a source' },
  recover: { '--owner alice': '--owner needs' },
  verify: { '--content --owner alice': '--owner needs' },
  unfollow: { missing: 'missing' },
  'deny add': { [`${CID} nonsense`]: 'nothing has changed', [`${CID} --file ~/missing`]: 'missing' },
  'deny rm': { [`${DENIED} nonsense`]: 'nothing has changed' },
  'users add': { 'dora --max-pins 5 --owner a:b': 'name of a user', 'dora --scope admin --max-pins 5': 'quota' },
  'users set': { 'alice --max-pins 5 --max-bytes much': 'much' },
  'users rm': { 'alice bob': 'argument' },
  invite: { 'dora --expire-in 7': 'unit' },
  'invitations rm': { missing: 'missing' },
  'peers add': { '/nothing': 'nothing' },
  'peers set': { 'p0 away auto': 'auto' },
  'peers rm': { missing: 'missing' },
  'cluster set': { 'replication 3..2': 'range', 'visibility open': 'open' },
  'cluster transfer': { missing: 'missing' },
  'cluster restore': { '--force ~/text': 'not a backup' },
  'state import': {
    '~/list --wait-timeout 1m': 'without --wait',
    '~/list --allocations nobody': 'nobody',
    '~/list --token-file ~/text': '--token-file',
    '--replace --yes ~/text': 'line',
  },
  'state import-blocks': { '~/missing': 'missing' },
  'state export': { '~/missing/backup': 'no folder' },
  get: { '-o ~/copy site/missing': 'missing' },
  config: { 'ipfs.storageMax much': 'must be' },
  init: { '--data ~/peer --listen /nothing': 'listen', '--data ~/peer --join ~/text': 'invitation' },
  start: { '--data ~/peer --peers a,b,c --secret ~/text': 'secret' },
  up: { '--foreground --data ~/peer ~/text': 'invitation' },
}

const ONLY_READ =
  'cat,cluster status,completion,deny ls,diff,du,id,invitations ls,ls,peers ls,pin ls,status,users ls,users me,version,versions,watch'
/** These commands take only switches, or only start a check or a repair. */
const WITHOUT_VALUES = 'cluster new-secret,cluster recover,cluster resume,down,ipfs gc,leave,rebalance'

let peer: InProcessPeer
let home: string
await startFilledPeer()
afterAll(() => peer.stop())

function toWords(line: string): string[] {
  return line.split(' ').map((word) => word.replace(/^~/u, home))
}

async function startFilledPeer(): Promise<void> {
  peer = await startPeer()

  const pages = ['site', 'live', 'old', 'new', 'other/new', 'other/site'].map(
    (name) => [`${name}/index.html`, name] as const,
  )
  const { car } = await folderToCar({ a: 'in a CAR file' })
  home = await peer.writeFiles({ ...Object.fromEntries(pages), 'good.car': car, list: CID, text: 'some text' })
  if (!isWindows) symlinkSync('missing', join(home, 'broken'))

  for (const line of [
    'add --wait ~/site ~/live ~/old',
    'rm old',
    'publish live --ipns --domain live.test',
    `deny add ${DENIED}`,
    'pin add live/index.html --mode direct --name block',
    'pin add live/index.html --mode direct --name top',
  ]) {
    await peer.must(toWords(line))
  }

  // The pins by CID become private in the background, because their block is an upload.
  await until(async () => (await Array.fromAsync(peer.admin.requests())).every(({ visibility }) => visibility))
}

async function readState(): Promise<unknown> {
  const { admin } = peer
  const { replication, visibility, members } = await admin.cluster()
  return {
    cluster: [replication, visibility, members.map(({ vote, mayBeAway }) => [vote, mayBeAway])],
    // The sizes arrive in the background.
    requests: await Array.fromAsync(admin.requests(), (request) => ({ ...request, bytes: 0 })),
    users: await Array.fromAsync(admin.users(), (user) => ({ ...user, bytes: 0 })),
    domains: await Array.fromAsync(admin.domains(), ({ domain, name }) => [domain, name]),
    publications: await Array.fromAsync(admin.publications(), ({ ipnsName }) => ipnsName),
    follows: await Array.fromAsync(admin.follows()),
    rules: await Array.fromAsync(admin.denyRules()),
    invitations: await Array.fromAsync(admin.invitations()),
    config: readFileSync(join(peer.directory, 'config.json'), 'utf8'),
    files: readdirSync(home),
  }
}

function listCommands(group: ReturnType<typeof createProgram>): string[] {
  return group.commands.flatMap((each) =>
    each.commands.length === 0 ? each.name() : listCommands(each).map((name) => `${each.name()} ${name}`),
  )
}

describe('a wrong argument', () => {
  it('is tried for each command that writes', () => {
    const all = listCommands(createProgram(new Context(process as unknown as Io), () => {}))
    expect([...Object.keys(WRONG), ...ONLY_READ.split(','), ...WITHOUT_VALUES.split(',')].sort()).toEqual(all.sort())
  })

  for (const [command, lines] of Object.entries(WRONG)) {
    for (const [line, error] of Object.entries(lines)) {
      it(`changes nothing: ${command} ${line.slice(0, 100)}`, async () => {
        // Otherwise, one wrong write would fail or hide the later rows.
        onTestFailed(async () => {
          await peer.stop()
          await startFilledPeer()
        })

        const before = await readState()
        const { code, stderr } = await peer.run(toWords(`${command} ${line}`))

        expect(await readState(), 'the state').toEqual(before)
        expect(stderr).toContain(error)
        expect(code).toBeOneOf([1, 2])
      })
    }
  }
})

describe('a refusal for one of several versions', () => {
  it('names the versions that have become public', async () => {
    await peer.add('root', 'name=app', { a: 'harmless' })
    await peer.add('root', 'name=app', { '.env': 'PASSWORD=example' })

    expect(await peer.run(toWords('pin set app --all --public'))).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('changed app@1; stopped at app@2'),
    })
  })
})
