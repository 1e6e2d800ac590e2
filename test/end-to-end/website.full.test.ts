/** A single-page app, built by Vite with its defaults, under its own host name in a real browser. */
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { build } from 'vite'
import { describe, expect, it } from 'vitest'

import { hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { writeFiles } from '../support/processes/sample-files.ts'
import { SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const DOMAIN = 'shop.example'
const ICONS = 300

/** The logo is larger than 4 KiB, because Vite puts smaller files into the script. */
const sourcesOf = (version: number, color: string): Record<string, string> => ({
  'index.html': `<!doctype html><title>Shop</title><link rel="icon" href="data:,"><h1></h1><img id="logo">
    <a href="/products/42">Product</a><script type="module" src="/src/main.js"></script>`,
  'src/style.css': `h1 { color: ${color} }`,
  'src/logo.svg': `<svg xmlns="http://www.w3.org/2000/svg" width="${version}0" height="10"><!-- ${'x'.repeat(5000)} --></svg>`,
  'src/main.js': `import './style.css'
    import logo from './logo.svg'
    const visits = (localStorage.visits = Number(localStorage.visits ?? 0) + 1)
    const render = () => (document.querySelector('h1').textContent = 'v${version} ' + location.pathname + ' visit ' + visits)
    document.querySelector('#logo').src = logo
    document.querySelector('a').onclick = (event) => {
      event.preventDefault()
      history.pushState(null, '', event.target.href)
      render()
    }
    render()`,
  'public/_redirects': '/* /index.html 200\n',
  ...Object.fromEntries(Array.from({ length: ICONS }, (_, at) => [`public/icons/${at}.txt`, `icon ${at}`])),
})

/** @returns the directory of the build. */
async function buildSite(root: string, version: number, color: string): Promise<string> {
  writeFiles(root, sourcesOf(version, color))
  await build({ root, configFile: false, logLevel: 'error' })
  return join(root, 'dist')
}

/** The results of the script, the style sheet and the picture. */
const shownOn = (page: Page): Promise<unknown> =>
  page.evaluate(`(async () => {
    const [heading, logo] = document.querySelectorAll('h1, #logo')
    await logo.decode()
    return [heading.textContent, getComputedStyle(heading).color, logo.naturalWidth].join(', ')
  })()`)

describe.skipIf(!hasBrowser)('a published Vite build (N=3)', () => {
  it('survives the reload of a deep link, a new version, a rollback, and the loss of the peer that it was added on', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const [a, b, c] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    const urlOn = (peer: SpawnedPeer): string => `http://${DOMAIN}:${new URL(peer.runFile.gateway ?? '').port}`
    const serves = (peer: SpawnedPeer, version: number): Promise<boolean> =>
      until(`${peer.name} serves version ${version}`, async () =>
        (await (await peer.fetch('/domains')).text()).includes(`"version":${version}`),
      )
    const root = cluster.directoryOf('shop')
    // At the end, c serves this version alone, so it needs a copy.
    await a.must('add', await buildSite(root, 1, 'red'), '--name', 'shop', '--wait')
    await a.must('publish', 'shop', '--domain', DOMAIN)
    await serves(b, 1)

    await using browser = await launchBrowser(`--host-resolver-rules=MAP ${DOMAIN} 127.0.0.1`)
    const page = await browser.newPage()
    const complaints: string[] = []
    page.on('pageerror', (error) => complaints.push(String(error)))
    page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()))
    // Unlike a reload, a navigation may use the cache of the browser.
    const open = async (url: string): Promise<unknown> => {
      await page.goto('about:blank')
      await page.goto(url)
      return await shownOn(page)
    }

    expect(await open(urlOn(b))).toBe('v1 / visit 1, rgb(255, 0, 0), 10')
    await page.click('a')
    await page.reload()
    expect(await shownOn(page)).toBe('v1 /products/42 visit 2, rgb(255, 0, 0), 10')
    const icons = Array.from({ length: ICONS }, (_, at) => at)
    expect(
      await page.evaluate(
        `Promise.all([${icons.join()}].map(async (at) => (await fetch('/icons/' + at + '.txt')).text()))`,
      ),
    ).toEqual(icons.map((at) => `icon ${at}`))

    await a.must('add', await buildSite(root, 2, 'blue'), '--name', 'shop')
    for (const peer of [b, c]) await serves(peer, 2)
    expect(await open(`${urlOn(b)}/products/42`)).toBe('v2 /products/42 visit 3, rgb(0, 0, 255), 20')
    expect(await open(urlOn(b))).toBe('v2 / visit 4, rgb(0, 0, 255), 20')

    await b.must('rollback', 'shop')
    expect(await open(urlOn(b))).toBe('v1 / visit 5, rgb(255, 0, 0), 10')
    expect(await open(`${urlOn(b)}/products/42`)).toBe('v1 /products/42 visit 6, rgb(255, 0, 0), 10')

    // The browser has never visited c, so neither has anything in its cache.
    await cluster.agree()
    await a.kill()
    expect(await open(`${urlOn(c)}/products/42`)).toBe('v1 /products/42 visit 1, rgb(255, 0, 0), 10')
    await b.kill()
    expect(await open(urlOn(c)), 'without a quorum').toBe('v1 / visit 2, rgb(255, 0, 0), 10')
    expect(complaints).toEqual([])
  })
})
