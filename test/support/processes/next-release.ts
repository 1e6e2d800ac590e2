/**
 * Builds the next release of Pinset, as it may look one day, so that tests can run two releases in one cluster.
 *
 * It is this code with three additions to its formats. No changed line names a version.
 *
 * - `pinset deny` uses a new extension.
 * - `pinset users add --public` sets a new field, which is also stored in the row.
 * - `pinset invite laptop` sets a new field of the membership.
 */
import { execFile } from 'node:child_process'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'vite'

import config, { buildId } from '../../../packages/cli/vite.config.ts'
import {
  describeExtension,
  describeProtoFiles,
  listProtoFiles,
  readRecords,
  writeRecord,
} from '../../../scripts/formats/records.ts'

const repository = join(import.meta.dirname, '..', '..', '..')
const cli = join(repository, 'packages', 'cli')

/** What to find, and what the next release has there. `$&` is the found text. */
type Change = readonly [find: string, replacement: string]

const PROTO_CHANGES: Readonly<Record<string, Change>> = {
  'peer/src/auth/user.proto': ['message User {', '$& bool is_public = 100;'],
  'protocol/proto/log.proto': ['message Invitation {', '$& bool is_laptop = 100;'],
}

/** By compiled file. */
const CODE_CHANGES: Readonly<Record<string, Change>> = {
  'peer/dist/extensions.js': ['EXTENSIONS = [', "$& { ...DENY_EXTENSION, name: 'block', tables: [] },"],
  'peer/dist/auth/user-table.js': ['passwordSalt:', 'isPublic: z.boolean().optional(), $&'],
  'consensus/dist/machine/extension.js': [
    "return { kind: 'extension',",
    `if (name === 'deny') name = 'block';
     if (command.user?.visibility === 'public') command.user.isPublic = true;
     $&`,
  ],
  'replica/dist/codec/membership-codec.js': ['ticketHash: hash,', '$& isLaptop: z.boolean().optional(),'],
  'replica/dist/replica.js': [
    'async #change(change, signal) {',
    "$& if (change.invitation?.name === 'laptop') change.invitation.isLaptop = true;",
  ],
}

/**
 * Builds the program into a directory. Its package.json has the same version as this release.
 *
 * @param release - from 2. Release 1 is this code, and each later release has the next version of the formats.
 * @returns its path, as for `SpawnedPeer.program`.
 */
export async function buildNextRelease(directory: string, release = 2): Promise<string> {
  const copy = join(directory, 'formats')
  await generateMessages(copy, release)

  const missing = new Set(Object.keys(CODE_CHANGES))
  const transform = (code: string, id: string): string | null => {
    if (id.endsWith('/generated/messages.js')) return readFileSync(join(copy, relative(repository, id)), 'utf8')
    const [file, change] = Object.entries(CODE_CHANGES).find(([name]) => id.endsWith(name)) ?? ['']
    missing.delete(file)
    return change === undefined ? null : applyChange(code, change, file)
  }
  await build({
    ...config,
    configFile: false,
    build: { ...config.build, outDir: join(directory, 'cli', 'bundle'), emptyOutDir: true },
    plugins: [{ name: 'next-release', transform }, buildId],
  })
  if (missing.size > 0) throw new Error(`not in the program: ${[...missing].join(', ')}`)

  for (const name of ['package.json', 'bin']) cpSync(join(cli, name), join(directory, 'cli', name), { recursive: true })
  symlinkSync(join(repository, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'cli', 'bin', 'pinset.js')
}

/** Changes a copy of the `.proto` files, records them, and generates their code there. */
async function generateMessages(copy: string, release: number): Promise<void> {
  for (const name of ['formats', ...listProtoFiles(repository)]) {
    cpSync(join(repository, name), join(copy, name), { recursive: true })
  }
  for (const [name, change] of Object.entries(PROTO_CHANGES)) {
    const path = join(copy, 'packages', name)
    writeFileSync(path, applyChange(readFileSync(path, 'utf8'), change, name))
  }

  const present = readRecords(copy).length
  const lines = [...describeProtoFiles(copy), describeExtension('block', 'DenyChange')]
  for (let step = 1; step < release; step++) writeRecord(copy, present + step, lines)

  await promisify(execFile)(process.execPath, [join(repository, 'scripts', 'generate-protobuf.ts'), copy])
}

function applyChange(text: string, [find, replacement]: Change, file: string): string {
  if (text.split(find).length !== 2) throw new Error(`"${find}" is not exactly once in ${file}`)
  return text.replace(find, replacement)
}
