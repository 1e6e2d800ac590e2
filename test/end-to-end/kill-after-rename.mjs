/** Loaded into a peer. Kills the process as soon as it has given a file or directory the name `$KILL_AFTER_RENAME`. */
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import process from 'node:process'

const { rename } = fs

fs.rename = async (from, to) => {
  await rename(from, to)
  if (basename(String(to)) === process.env['KILL_AFTER_RENAME']) process.kill(process.pid, 'SIGKILL')
}
syncBuiltinESMExports()
