/** The files of a release, which README.md describes. */
import type { NewFollow } from '@pinset/endpoints'
import { type Logger, type Row, silentLogger, type User, type Visibility } from '@pinset/interface'
import { readBackupFile } from '@pinset/replica/internal'
import { extract, pack } from 'it-tar'
import { hash } from 'node:crypto'
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync, gzipSync } from 'node:zlib'

import { readRecords } from '../../../scripts/formats/records.ts'
import { InProcessPeer } from '../../support/peers/in-process-peer.ts'
import { LOCAL_TOKEN } from '../../support/peers/index.ts'

/** A version of a name, with the text of each of its files. */
export interface Upload {
  readonly owner: string
  readonly name: string
  readonly version: number
  readonly cid: string
  readonly visibility: Visibility
  readonly files: Readonly<Record<string, string>>
  /** Each file has its text so many times. */
  readonly repeat: number
}

/** What a release was asked to keep. Old fixtures never change, so a new field must be optional. */
export interface Contents {
  readonly users: readonly Pick<User, 'name' | 'scope' | 'owner' | 'expireAtMs'>[]
  readonly quota: { readonly name: string; readonly maxPins: number; readonly maxBytes: number }
  readonly uploads: readonly Upload[]
  readonly removed: Upload
  readonly denied: Upload
  readonly sharded: Upload & { readonly shards: readonly string[] }
  /** Nobody has the content of this pin. */
  readonly unfinished: { readonly cid: string; readonly options: object }
  readonly site: Upload & { readonly domain: string; readonly ipnsName: string }
  readonly publicList: { readonly ipnsName: string; readonly value: string }
  readonly follow: NewFollow
  readonly signedUrl: { readonly path: string; readonly text: string }
  readonly invitation: { readonly name: string; readonly text: string; readonly addresses: readonly string[] }
}

/** `expected.json`. */
export interface Expected extends Contents {
  readonly formatVersion: number
  readonly formatsHash: string
  readonly rowsByTable: Readonly<Record<string, number>>
}

export function pathsOf(release: string): Record<'folder' | 'data' | 'firstState' | 'backup' | 'expected', string> {
  const folder = join(import.meta.dirname, release)
  return {
    folder,
    data: join(folder, 'data.tar.gz'),
    firstState: join(folder, 'first-state.tar.gz'),
    backup: join(folder, 'pinset.backup'),
    expected: join(folder, 'expected.json'),
  }
}

export function expandFiles({ files, repeat }: Pick<Upload, 'files' | 'repeat'>): Upload['files'] {
  return Object.fromEntries(Object.entries(files).map(([path, text]) => [path, text.repeat(repeat)]))
}

/** A peer without a data directory. Its user `root` is the administrator of the machine. */
export async function createEmptyPeer(logger: Logger = silentLogger): Promise<InProcessPeer> {
  const peer = new InProcessPeer(await mkdtemp(join(tmpdir(), 'pinset-')), logger)
  peer.tokens.root = LOCAL_TOKEN
  return peer
}

/** The archive has no dates and no owners. */
export async function writeArchive(path: string, files: ReadonlyMap<string, Uint8Array>): Promise<void> {
  const entries = Array.from(files, ([name, body]) => ({ header: { name, mtime: new Date(0) }, body }))
  await writeFile(path, gzipSync(await buffer(pack()(entries))))
}

export async function extractArchive(path: string, directory: string): Promise<void> {
  for await (const { header, body } of extract()([gunzipSync(await readFile(path))])) {
    const file = join(directory, header.name)
    await mkdir(dirname(file), { recursive: true, mode: 0o700 })
    await writeFile(file, body, { mode: 0o600 })
  }
}

export async function readRows(backup: AsyncIterable<Uint8Array>): Promise<Row[]> {
  const parts = await Array.fromAsync(readBackupFile(backup))
  return parts.flatMap((part) => (part.kind === 'rows' ? part.rows : []))
}

export function countByTable(rows: readonly Row[]): Record<string, number> {
  const tables = Map.groupBy(rows, ({ table }) => table)
  return Object.fromEntries(Array.from(tables, ([table, { length }]) => [table, length]))
}

/** The lines of the folder `formats`, up to this version. */
export function readFormats(version: number): string[] {
  const records = readRecords(join(import.meta.dirname, '..', '..', '..'))
  return records.slice(0, version).flat()
}

export function hashFormats(version: number): string {
  return hash('sha256', readFormats(version).join('\n'))
}
