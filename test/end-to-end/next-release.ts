/**
 * Builds the next release of Pinset, as it may look one day, so that tests can run two releases in one cluster.
 *
 * It is this code with three additions to the `.proto` files. No changed line names a version.
 *
 * - `pinset deny` uses a new command.
 * - `pinset users add --public` sets a new field, which is also stored in the row.
 * - `pinset invite laptop` sets a new field of the membership.
 */
import { execFile } from 'node:child_process'
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { build } from 'vite'

import config, { buildId } from '../../packages/cli/vite.config.ts'
import { describeProtoFiles, readRecords, writeRecord } from '../../scripts/formats/records.ts'

const repository = join(import.meta.dirname, '..', '..')
const cli = join(repository, 'packages', 'cli')

/** What to find, and what the next release has there. `$&` is the found text. */
type Change = readonly [find: string, replacement: string]

const PROTO_CHANGES: Readonly<Record<string, Change>> = {
  'pin.proto': ['DenyChange deny = 10;', '$& DenyChange block = 100;'],
  'user.proto': ['message User {', '$& bool is_public = 100;'],
  'log.proto': ['message Invitation {', '$& bool is_laptop = 100;'],
}

/** By compiled file. */
const CODE_CHANGES: Readonly<Record<string, Change>> = {
  'consensus/dist/codec/pin-codec.js': [
    'deny: z.object(',
    'block: z.object({ rules: field.list(denyRule, 2048), remove: z.boolean() }), $&',
  ],
  'consensus/dist/codec/command-codec.js': ["case 'deny':", "$& case 'block':"],
  'consensus/dist/unapplied.js': ["case 'deny':", "$& case 'block':"],
  'consensus/dist/machine/apply-command.js': ["request.kind === 'deny'", "$& || request.kind === 'block'"],
  'consensus/dist/codec/user-codec.js': ['tokenHash: hash,', '$& isPublic: z.boolean().optional(),'],
  'consensus/dist/pinset-consensus.js': [
    'const committed = await ',
    `if (request.kind === 'deny') request.kind = 'block';
     if (request.change?.user?.visibility === 'public') request.change.user.isPublic = true;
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
 * @returns its path, as for `TestPeer.program`.
 */
export async function buildNextRelease(directory: string, release = 2): Promise<string> {
  const messages = await generateMessages(join(directory, 'protocol'), release)

  const missing = new Set(Object.keys(CODE_CHANGES))
  const transform = (code: string, id: string): string | null => {
    if (id.endsWith('protocol/generated/messages.js')) return messages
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

/** Changes a copy of the `.proto` files, records them, and returns their generated code. */
async function generateMessages(protocol: string, release: number): Promise<string> {
  for (const name of ['proto', 'formats']) {
    cpSync(join(repository, 'packages', 'protocol', name), join(protocol, name), { recursive: true })
  }
  for (const [name, change] of Object.entries(PROTO_CHANGES)) {
    const path = join(protocol, 'proto', name)
    writeFileSync(path, applyChange(readFileSync(path, 'utf8'), change, name))
  }

  const present = readRecords(protocol).length
  for (let step = 1; step < release; step++) writeRecord(protocol, present + step, describeProtoFiles(protocol))

  await promisify(execFile)(process.execPath, [join(repository, 'scripts', 'generate-protobuf.ts'), protocol])
  return readFileSync(join(protocol, 'generated', 'messages.js'), 'utf8')
}

function applyChange(text: string, [find, replacement]: Change, file: string): string {
  if (text.split(find).length !== 2) throw new Error(`"${find}" is not exactly once in ${file}`)
  return text.replace(find, replacement)
}
