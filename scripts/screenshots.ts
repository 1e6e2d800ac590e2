/**
 * Takes the pictures of the web page for README.md and the guide: `npm run task -- screenshots`. It needs Chromium, and
 * starts three peers for a minute.
 *
 * Each picture must be smaller than 100 kB, because everybody who clones the repository gets it.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright-core'

import { SpawnedCluster } from '../test/support/processes/spawned-cluster.ts'
import { findBrowser } from '../test/support/tools.ts'

const TARGET = join(import.meta.dirname, '..', 'docs', 'images')
const MAX_BYTES = 100_000
/** Names, with the number of their versions and the size of what each version adds. The last one is the first row. */
const NAMES = [
  { name: 'Diploma.pdf', versions: 1, bytes: 840_000 },
  { name: 'Holiday in Norway', versions: 1, bytes: 31_000_000 },
  { name: 'Tax 2026', versions: 3, bytes: 1_400_000 },
  { name: 'blog', versions: 7, bytes: 310_000 },
  { name: 'Pictures', versions: 4, bytes: 12_000_000 },
]

const executablePath = findBrowser()
if (executablePath === null) throw new Error('Chromium is missing; install it, for example with: apt install chromium')
await using cluster = new SpawnedCluster()
const nas = await cluster.add(['--name', 'nas'])
const invitation = (await nas.must('invite')).trim()
const [office] = await Promise.all(
  ['office', 'attic'].map((name) => cluster.add(['--name', name, '--join', invitation])),
)
await cluster.allVoters(3)
const { id } = JSON.parse(await nas.must('invitations', '--json')) as { readonly id: string }
await nas.must('invitations', 'rm', id)
for (const { name, versions, bytes } of NAMES) {
  const path = join(cluster.directory, name)
  const isFile = name.includes('.')
  if (!isFile) mkdirSync(path)
  for (let version = 1; version <= versions; version += 1) {
    writeFileSync(isFile ? path : join(path, `file-${version}`), randomBytes(bytes))
    await nas.must('add', path, '--wait')
  }
}
await nas.must('publish', 'blog', '--domain', 'blog.example.org')

const browser = await chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-lcd-text'] })
try {
  mkdirSync(TARGET, { recursive: true })
  const page = await browser.newPage({
    viewport: { width: 1040, height: 640 },
    deviceScaleFactor: 1.1,
    locale: 'en-GB',
  })
  const take = async (heading: string, file: string, scale: 'css' | 'device'): Promise<void> => {
    await page.getByRole('heading', { name: heading }).waitFor()
    const picture = await page.screenshot({ animations: 'disabled', scale })
    if (picture.length > MAX_BYTES) throw new Error(`${file} has ${picture.length} bytes, more than ${MAX_BYTES}`)
    writeFileSync(join(TARGET, file), picture)
    process.stdout.write(`docs/images/${file}: ${picture.length} bytes\n`)
  }
  await page.goto(nas.signInUrl)
  await page
    .getByRole('row')
    .getByText('3 of 3')
    .nth(NAMES.length - 1)
    .waitFor()
  await page.getByText('blog.example.org').waitFor()
  await take('Everything is on 3 of 3 machines', 'everything-is-safe.png', 'device')
  await page.getByRole('link', { name: 'Machines' }).click()
  await page.mouse.move(0, 0)
  // The machines measure their disks only now and then.
  await page
    .getByText(/ 86\.\d MB pinned/u)
    .nth(2)
    .waitFor()
  await page.setViewportSize({ width: 1040, height: 574 })
  await office?.kill()
  await page.locator('.graph .edge-down').nth(1).waitFor({ state: 'attached' })
  await take('office has not answered since', 'one-machine-is-off.png', 'css')
} finally {
  await browser.close()
}
