/** What a browser does with links and with the client. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { build, type Rolldown } from 'vite'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { complaintsOf, expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

const SITE = {
  'index.html': '<!doctype html><body><script type="module" src="/main.js"></script>',
  'main.js': `import './main.css'; import('./late.js').then(({ show }) => show())`,
  'main.css': 'body { color: rgb(1, 2, 3) }',
  'late.js': `export const show = async () => document.body.append(await (await fetch('data.txt')).text(), ' ' + origin)`,
  'public/data.txt': 'it runs at',
}

const UPLOADS = `(async () => {
  const client = pinset.createClient({ url: location.origin })
  const read = async (what) => new Blob(await Array.fromAsync(client.cat(what))).text()
  await client.add([{ path: 'a', content: new Blob(['x'.repeat(3e6)]).stream() }], { pin: { name: 'stream' } })
  const chunks = await Array.fromAsync(client.archive('stream', { format: 'car' }))
  const cars = { chunks, blob: new Blob(chunks), readable: new Blob(chunks).stream(), generator: client.archive('stream', { format: 'car' }) }
  const results = []
  for (const [name, car] of Object.entries(cars)) {
    await client.addCar(car, { pin: { name } })
    results.push((await read(name)).length)
  }
  await client.pinMany([(await client.get('stream')).pin.cid], { name: 'listed' })
  const broken = (async function* () { yield chunks[0]; throw new Error('the source broke') })()
  return [
    ...results,
    (await read('listed')).length,
    await client.addCar(broken).catch(({ message }) => message),
    await client.addCar(new ReadableStream(), { signal: AbortSignal.timeout(50) }).catch(({ name }) => name),
  ]
})()`

describe.skipIf(!hasBrowser)('in a browser', () => {
  let cluster: SpawnedCluster
  let browser: Browser
  beforeAll(async () => {
    ;[cluster, browser] = await Promise.all([SpawnedCluster.of(2), launchBrowser()])
  })
  afterAll(() => Promise.all([browser.close(), cluster[Symbol.asyncDispose]()]))

  it('a link runs a Vite build at the gateway of every peer, and ends with its pin like a link of the page', async () => {
    const [first, second] = [cluster.peer(1), cluster.peer(2)]
    const root = cluster.directoryOf('project')
    mkdirSync(join(root, 'public'), { recursive: true })
    for (const [name, text] of Object.entries(SITE)) writeFileSync(join(root, name), text)
    await build({ root, base: './', configFile: false, logLevel: 'error' })
    await first.must('add', root)
    const link = (await first.must('link', 'project/dist')).trim()
    const atSecond = `${second.runFile.gateway}${new URL(link).pathname}`
    await until('the second peer knows the link', async () => (await fetch(atSecond)).ok)
    const page = await browser.newPage({ permissions: ['clipboard-read', 'clipboard-write'] })
    const complaints = complaintsOf(page)
    const referrers: string[] = []
    page.on('request', (request) => referrers.push(request.headers()['referer'] ?? ''))
    for (const url of [link, atSecond]) {
      await page.goto(url)
      await page.getByText('it runs at null').waitFor()
      expect(await page.evaluate('getComputedStyle(document.body).color')).toBe('rgb(1, 2, 3)')
    }
    expect([...complaints, ...referrers.filter(Boolean)]).toEqual([])

    await page.goto(`${first.runFile.api}/#name=project&path=dist/assets`)
    await page.getByRole('button', { name: 'Copy link to assets' }).click()
    await page.getByText('Link copied').waitFor()
    await expectAccessible(page)
    const copied = await page.evaluate<string>('navigator.clipboard.readText()')
    expect(new URL(copied).origin).toBe(first.runFile.gateway)
    await page.goto(copied)
    expect(await page.title()).toBe('assets')

    await first.must('rm', 'project')
    for (const url of [link, copied]) expect((await page.goto(url))?.status()).toBe(403)
    await until('the link has ended at the second peer', async () => (await fetch(atSecond)).status === 403)
  })

  it('the client uploads streams, CAR files and lists', async () => {
    const entry = join(import.meta.dirname, '../../packages/client/dist/index.js')
    const [bundle] = (await build({
      configFile: false,
      logLevel: 'error',
      build: { write: false, lib: { entry, name: 'pinset', formats: ['iife'] } },
    })) as Rolldown.RolldownOutput[]
    const page = await browser.newPage()
    await page.goto(`${cluster.peer(1).runFile.api}/version`)
    await page.addScriptTag({ content: bundle?.output[0].code ?? '' })
    expect(await page.evaluate(UPLOADS)).toEqual([3e6, 3e6, 3e6, 3e6, 3e6, 'the source broke', 'TimeoutError'])
  })
})
