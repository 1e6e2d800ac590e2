/**
 * Loaded into each process of a campaign. On SIGUSR2, collects the garbage and writes how much memory is left to
 * `$MEMORY_DIRECTORY/PID`.
 */
import { renameSync, writeFileSync } from 'node:fs'
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'

const COLLECTIONS = 3

process.on('SIGUSR2', () => void report())

async function report() {
  // A collection may free objects for the next one, through finalizers.
  for (let count = 0; count < COLLECTIONS; count += 1) {
    globalThis.gc()
    await sleep(10)
  }
  const { rss, heapUsed, external } = process.memoryUsage()
  const file = `${process.env['MEMORY_DIRECTORY']}/${process.pid}`
  writeFileSync(`${file}.part`, JSON.stringify({ rss, used: heapUsed + external }))
  renameSync(`${file}.part`, file)
}
