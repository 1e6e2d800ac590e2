/**
 * Loaded before each peer, node and command of a `StepMeter`. It counts the bytes that the process reads from packs and
 * from the user's folder, and writes their sum to a file. `add` and `get` also write their peak memory.
 */
import fs from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'

const options = new URL(import.meta.url).searchParams
const folder = options.get('folder') ?? ''
const counter = fs.openSync(join(options.get('counters') ?? '', crypto.randomUUID()), 'w')
let readBytes = 0

if (['add', 'get'].some((command) => process.argv.includes(command))) {
  process.on('exit', () => fs.writeFileSync(options.get('memory') ?? '', String(process.resourceUsage().maxRSS * 1024)))
}

function count(bytes: number): void {
  readBytes += bytes
  fs.writeSync(counter, String(readBytes), 0)
}

// Only packs are read with `readv`.
const handle = await open(process.execPath)
const prototype = Object.getPrototypeOf(handle) as FileHandle
await handle.close()

const readv = Reflect.get(prototype, 'readv')
Reflect.set(prototype, 'readv', async function (this: FileHandle, ...given: Parameters<typeof readv>) {
  const result = await readv.apply(this, given)
  count(result.bytesRead)
  return result
})

const { openSync, readSync } = fs
const isInFolder = new Map<number, boolean>()
Object.assign(fs, {
  openSync(...given: Parameters<typeof openSync>): number {
    const descriptor = openSync(...given)
    isInFolder.set(descriptor, String(given[0]).startsWith(folder))
    return descriptor
  },
  readSync(...given: Parameters<typeof readSync>): number {
    const bytes = readSync(...given)
    if (isInFolder.get(given[0])) count(bytes)
    return bytes
  },
})
syncBuiltinESMExports()
