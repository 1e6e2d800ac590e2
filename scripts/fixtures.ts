/** Makes the fixtures of this release with a real peer: `npm run task -- fixtures`. See test/README.md. */
import { createPinsetMachine, OPERATION_VERSION } from '@pinset/consensus/internal'
import { salvageBackup, VERSION } from '@pinset/peer'
import { initDirectoryVersion, restoreBackup } from '@pinset/replica/internal'
import { LevelEnvironment } from '@pinset/storage'
import { randomUUID } from 'node:crypto'
import { existsSync, globSync, readFileSync, statSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { basename, dirname, join, sep } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'

import { EXTENSIONS } from '../packages/peer/src/extensions.ts'
import { fillPeer } from '../test/compatibility/releases/fill-peer.ts'
import {
  countByTable,
  createEmptyPeer,
  type Expected,
  hashFormats,
  pathsOf,
  readRows,
  writeArchive,
} from '../test/compatibility/releases/fixture.ts'
import { CLUSTER_SECRET, PEER_ID, writeKeyFiles } from '../test/compatibility/releases/keys.ts'
import { type InProcessPeer, startPeer } from '../test/support/peers/index.ts'
import { LOOPBACK_SETTINGS } from '../test/support/peers/start.ts'

/** The fixtures are years old from their first day. So a test that passes today does not fail when they age. */
const CREATED_MS = Date.UTC(2020, 0)

/** Keys, facts about this machine, LevelDB's diagnostics, and reserved space. */
const LEFT_OUT = /^(?:identity\.json|cluster\.key|local\.token|key|ports\.json|lock.*|LOCK|LOG.*|ballast)$/u

const paths = pathsOf(VERSION)
if (existsSync(paths.folder)) {
  process.stderr.write(
    `${paths.folder} exists. Raise the version first. Delete the folder only if ${VERSION} is not released.\n`,
  )
  process.exit(1)
}

const realNow = Date.now
const shiftMs = CREATED_MS - realNow()
Date.now = () => realNow() + shiftMs

await makeFixtures()
process.stdout.write(`wrote ${paths.folder}\n`)

async function makeFixtures(): Promise<void> {
  await using peer = await createEmptyPeer()
  await createDirectory(peer)
  const firstState = readFiles(peer.directory, 'consensus/state-*/*')

  await peer.start()
  const contents = await fillPeer(peer)
  await peer.shutDown()

  const data = readFiles(peer.directory, '**')
  const backup = await buffer(salvageBackup({ directory: peer.directory }))
  const rows = await readRows(Readable.from([backup]))
  checkAnonymous(peer, [...data, ...firstState, ...rows.map(({ table, value }) => [table, value] as const)])

  const expected: Expected = {
    formatVersion: OPERATION_VERSION,
    formatsHash: hashFormats(OPERATION_VERSION),
    rowsByTable: countByTable(rows),
    ...contents,
  }
  await mkdir(paths.folder)
  await writeArchive(paths.data, data)
  await writeArchive(paths.firstState, firstState)
  await writeFile(paths.backup, backup)
  await writeFile(paths.expected, `${JSON.stringify(expected, null, 2)}\n`)
}

/**
 * Restores an empty cluster, because only a restored cluster records the end of a hold. `initPeer` would do the same,
 * but with random keys.
 */
async function createDirectory({ directory, configure }: InProcessPeer): Promise<void> {
  const name = 'fixture'
  await configure({ name, ...LOOPBACK_SETTINGS })
  await writeKeyFiles(directory)
  await initDirectoryVersion(directory, OPERATION_VERSION)

  await using empty = await startPeer({ tokens: {} })
  const founder = { peerId: PEER_ID, name, site: '', supportedVersion: OPERATION_VERSION }
  const member = { ...founder, storageId: randomUUID(), addresses: [] }
  await restoreBackup(new LevelEnvironment(directory), {
    machine: createPinsetMachine({ extensions: EXTENSIONS }),
    cluster: { member, secret: CLUSTER_SECRET, timeMs: Date.now() },
    backup: empty.cluster.backup(),
  })
}

function readFiles(directory: string, pattern: string): Map<string, Uint8Array> {
  const isKept = (name: string): boolean => statSync(join(directory, name)).isFile() && !LEFT_OUT.test(basename(name))
  const names = globSync(pattern, { cwd: directory }).filter(isKept).sort()
  return new Map(names.map((name) => [name.replaceAll(sep, '/'), readFileSync(join(directory, name))]))
}

/** @throws {Error} when a file or a row has the name of this machine, or one of its paths. */
function checkAnonymous({ directory }: InProcessPeer, parts: readonly (readonly [string, Uint8Array])[]): void {
  // A very short name would occur by chance.
  const traces = [hostname(), dirname(directory), dirname(import.meta.dirname)].filter(({ length }) => length > 3)
  for (const [name, bytes] of parts) {
    const found = traces.find((trace) => Buffer.from(bytes).includes(trace))
    if (found !== undefined) throw new Error(`${name} contains "${found}"; leave it out of the fixtures`)
  }
}
