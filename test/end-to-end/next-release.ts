/**
 * Builds the next release of Pinset, as it may look one day, so that tests can run two releases in one cluster.
 *
 * It is this code with the rules of docs/decisions/formats.md applied: the next operation version, and `unpin` in
 * another form.
 */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'vite'

import config from '../../packages/cli/vite.config.ts'

const repository = join(import.meta.dirname, '..', '..')
const cli = join(repository, 'packages', 'cli')

/** By compiled file: what to find, and what the next release has there. */
const CHANGES: Readonly<Record<string, readonly (readonly [string, string])[]>> = {
  'consensus/dist/codec/limits.js': [['OPERATION_VERSION = 1', 'OPERATION_VERSION = VERSION_HERE']],
  'consensus/dist/codec/command-codec.js': [
    // As if lists of pins were new. An old peer knows them, but a new one must not send them to it.
    ['ADDED_IN_VERSION = Object.freeze({})', "ADDED_IN_VERSION = Object.freeze({ 'pin-many': 2 })"],
    // The new form begins with a byte that begins no protobuf message. So an old peer cannot read it.
    [
      'export const commandCodec = ',
      `export const commandCodec = {
         encode: (command) => (command.hasNewForm ? Uint8Array.of(7, ...oldForm.encode(command)) : oldForm.encode(command)),
         decode: (bytes) => (bytes[0] === 7 ? { ...oldForm.decode(bytes.subarray(1)), hasNewForm: true } : oldForm.decode(bytes)),
       };
       const oldForm = `,
    ],
  ],
  'consensus/dist/pinset-consensus.js': [
    [
      'const committed = await ',
      `const proposeNewForm = () => this.propose({ ...toCommand(request, options), hasNewForm: true }, { signal: options.signal, version: 2 })
         .catch((err) => { if (err.code !== 'ERR_REFUSED') throw err });
       const committed = (request.kind === 'unpin' && await proposeNewForm()) || await `,
    ],
  ],
}

/**
 * Builds the program into a directory.
 *
 * @param version - the operation version, from 2.
 * @returns its path, as for `TestPeer.program`.
 */
export async function buildNextRelease(directory: string, version = 2): Promise<string> {
  const missing = new Set(Object.keys(CHANGES))
  const transform = (code: string, id: string): string | null => {
    const file = Object.keys(CHANGES).find((name) => id.endsWith(name))
    if (file === undefined) return null
    missing.delete(file)
    let changed = code
    for (const [from, to] of CHANGES[file] ?? []) {
      if (changed.split(from).length !== 2) throw new Error(`"${from}" is not exactly once in ${id}`)
      changed = changed.replace(from, to.replace('VERSION_HERE', String(version)))
    }
    return changed
  }
  await build({
    ...config,
    configFile: false,
    build: { ...config.build, outDir: join(directory, 'cli', 'bundle'), emptyOutDir: true },
    plugins: [{ name: 'next-release', transform }],
  })
  if (missing.size > 0) throw new Error(`not in the program: ${[...missing].join(', ')}`)
  const manifest = JSON.parse(readFileSync(join(cli, 'package.json'), 'utf8')) as object
  writeFileSync(join(directory, 'cli', 'package.json'), JSON.stringify({ ...manifest, version: `${version}.0.0` }))
  cpSync(join(cli, 'bin'), join(directory, 'cli', 'bin'), { recursive: true })
  symlinkSync(join(repository, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'cli', 'bin', 'pinset.js')
}
