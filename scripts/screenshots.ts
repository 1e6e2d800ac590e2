/**
 * Takes the pictures of the web page for README.md: `npm run screenshots`. It needs Chromium, and starts three peers for half a minute.
 *
 * Each picture must be smaller than 100 kB, because everybody who clones the repository gets it.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright-core'

import { bytesOf, TestCluster } from '../test/end-to-end/harness.ts'
import { findBrowser } from '../test/tools.ts'

const TARGET = join(import.meta.dirname, '..', 'docs', 'images')
const MAX_BYTES = 100_000
const FILES = ['Letters', 'Tax 2026', 'Recipes', 'Diploma.pdf', 'Wedding', 'Holiday in Norway']

const executablePath = findBrowser()
if (executablePath === null) throw new Error('Chromium is missing; install it, for example with: apt install chromium')
await using cluster = new TestCluster()
const nas = await cluster.add(['--name', 'nas'])
const invitation = (await nas.must('invite')).trim()
const [office] = await Promise.all(
  ['office', 'attic'].map((name) => cluster.add(['--name', name, '--join', invitation])),
)
await cluster.allVoters(3)
for (const name of FILES) {
  const path = join(cluster.directory, name)
  writeFileSync(path, bytesOf(name, 500_000))
  await nas.must('add', path)
}

const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
try {
  mkdirSync(TARGET, { recursive: true })
  const page = await browser.newPage({
    viewport: { width: 1000, height: 540 },
    deviceScaleFactor: 1.5,
    locale: 'en-GB',
  })
  const take = async (heading: string, file: string): Promise<void> => {
    await page.getByRole('heading', { name: heading }).waitFor()
    await page
      .getByText(FILES.at(-1) ?? '')
      .first()
      .waitFor()
    const picture = await page.screenshot({ animations: 'disabled' })
    if (picture.length > MAX_BYTES) throw new Error(`${file} has ${picture.length} bytes, more than ${MAX_BYTES}`)
    writeFileSync(join(TARGET, file), picture)
    process.stdout.write(`docs/images/${file}: ${picture.length} bytes\n`)
  }
  await page.goto(nas.runFile.api)
  // The machines measure their disks only now and then.
  await page.getByText('3.0 MB used').nth(2).waitFor()
  await take('Everything is on 3 of 3 machines', 'everything-is-safe.png')
  await office?.kill()
  await page.setViewportSize({ width: 1000, height: 390 })
  await take('office has not answered since', 'one-machine-is-off.png')
} finally {
  await browser.close()
}
