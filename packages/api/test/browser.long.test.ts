/** A hostile pinned web page cannot use the API, although both have the same address. Pages of allowed origins can. */
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { IncomingMessage, Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { cidOf } from '../../../test/support/peers/index.ts'
import { recordAllCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { findBrowser } from '../../../test/support/tools.ts'

const shared = await shareCluster()
const { cluster, records, startApi, tokenOf } = shared
const BROWSER = findBrowser()

/** Opens a page. The page sends its result to `report` by loading an address there. */
async function readReport(url: string, report: Server): Promise<string> {
  const profile = await mkdtemp(join(tmpdir(), 'pinset-browser-'))
  const flags = ['--headless=new', '--no-sandbox', '--disable-gpu', '--remote-debugging-port=0']
  const browser = spawn(BROWSER ?? '', [...flags, `--user-data-dir=${profile}`, url], {
    stdio: 'ignore',
    // Chromium leaves files there when it is killed.
    env: { ...process.env, TMPDIR: profile },
  })
  const ended = once(browser, 'exit')
  try {
    const [request] = (await once(report, 'request', { signal: AbortSignal.timeout(50_000) })) as [IncomingMessage]
    return decodeURIComponent(request.url ?? '')
  } finally {
    browser.kill()
    await ended
    await rm(profile, { recursive: true, force: true, maxRetries: 10 })
  }
}

/** A hostile page: tries several attacks and reports the results. The test replaces `API`, `PIN` and `REPORT`. */
const ATTACKS = `
  const attempts = []
  const tried = (what, run) =>
    attempts.push(Promise.resolve().then(run).then((answer) => what + ' ' + answer + '. ', () => what + ' refused. '))
  tried('page', () => document.images[0].naturalWidth + ' ' + getComputedStyle(document.body).color + ' ' + origin)
  tried('module', () => import('/module.js').then(({ name }) => name))
  for (const api of ['API', 'API'.replace('127.0.0.1', 'localhost')]) {
    tried('list', async () => (await fetch(api + '/allocations')).text())
    tried('pin', async () => (await fetch(api + '/pins/PIN', { method: 'POST' })).text())
    tried('unpin', async () => (await fetch(api + '/pins/PIN', { method: 'DELETE' })).text())
    tried('blind', async () => (await fetch(api + '/pins/PIN', { method: 'POST', mode: 'no-cors' })).type)
    tried('beacon', () => navigator.sendBeacon(api + '/ipfs/gc'))
    tried('frame', () => new Promise((resolve, reject) => {
      const frame = document.body.appendChild(document.createElement('iframe'))
      frame.onload = () => (frame.contentDocument === null ? reject() : resolve(frame.contentDocument.body.textContent))
      frame.src = api + '/cluster'
    }))
    const script = document.head.appendChild(document.createElement('script'))
    script.src = api + '/allocations'
    const form = document.body.appendChild(document.createElement('form'))
    form.method = 'post'
    form.target = '_blank'
    form.action = api + '/pins/PIN'
    form.submit()
  }
  Promise.all(attempts).then((answers) => (new Image().src = 'REPORT/' + encodeURIComponent(answers.join(''))))`

describe.skipIf(BROWSER === null)('a pinned web page in a browser', { timeout: 60_000 }, () => {
  it.each([
    ['127.0.0.1', 'runs in a sandbox', 'null', 'refused'],
    [
      'localhost',
      'has an address of its own, with everything that web sites need',
      /http:\/\/b\w+\.ipfs\.localhost:\d+/u,
      'loaded',
    ],
  ])('at %s %s, and can neither read nor change the cluster', async (host, _, origin, module) => {
    const { url } = shared
    const pinned = await cidOf('pinned')
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: pinned, name: 'secret name' })
    const report = createServer((_request, res) => res.end()).listen(0, '127.0.0.1')
    await once(report, 'listening')
    const reportUrl = `http://127.0.0.1:${(report.address() as AddressInfo).port}`
    const root = await shared.storeFolder({
      'index.html': `<!doctype html><link rel="stylesheet" href="style.css"><img src="dot.svg"><script src="attack.js" defer></script>`,
      'style.css': 'body { color: rgb(1, 2, 3) }',
      'dot.svg': '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>',
      'module.js': `export const name = 'loaded'`,
      'attack.js': `addEventListener('load', () => {${ATTACKS.replaceAll('API', url).replaceAll('PIN', pinned.toString()).replaceAll('REPORT', reportUrl)}})`,
    })
    const calls = recordAllCalls(cluster)

    const page = await readReport(`${url.replace('127.0.0.1', host)}/ipfs/${root}`, report)
    report.close()

    const said = (what: string): string[] =>
      [...page.matchAll(new RegExp(String.raw`\b${what} (.*?)\. `, 'gu'))].map(([, response = '']) => response)
    expect(said('page')).toEqual([expect.stringMatching(/^7 rgb\(1, 2, 3\) /u)])
    expect(said('page')[0]?.split(' ').at(-1)).toMatch(origin)
    expect(said('module')).toEqual([module])
    for (const what of ['list', 'pin', 'unpin', 'frame']) expect(said(what)).toEqual(['refused', 'refused'])
    expect(page).not.toContain('secret name')
    expect(new Set(calls), 'only the files of the page were read').toEqual(new Set(['open']))
  })
})

/** A page that uses the API with a token. */
const APP = `
  const headers = { authorization: 'Bearer TOKEN' }
  const tried = (run) => run().catch(() => 'refused')
  Promise.all([
    tried(async () => (await fetch('API/pins/PIN', { method: 'POST', headers })).headers.get('x-pinset-revision')),
    tried(async () => (await fetch('API/version', { headers })).status),
    tried(async () => (await fetch('API/version', { credentials: 'omit' })).status),
  ]).then((answers) => (new Image().src = 'REPORT/' + answers.join()))`

describe.skipIf(BROWSER === null)('the web page of another program', { timeout: 60_000 }, () => {
  it.each([
    ['can use the API with a token if its origin is allowed', true, '/REVISION,200,401'],
    ['cannot use the API if its origin is not allowed', false, '/refused,refused,refused'],
  ])('%s', async (_, isAllowed, expected) => {
    const report = createServer((_request, res) => res.end()).listen(0, '127.0.0.1')
    const app = createServer((_request, res) => {
      res.setHeader('content-type', 'text/html')
      res.end(`<!doctype html><link rel="icon" href="data:,"><script>${script}</script>`)
    }).listen(0, '127.0.0.1')
    await Promise.all([once(report, 'listening'), once(app, 'listening')])
    const urlOf = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    await using fixture = await startApi({ requireLogin: true, corsOrigins: isAllowed ? [urlOf(app)] : [] })
    await shared.addUser('app', 'pin')
    const pin = (await cidOf('x')).toString()
    const script = APP.replaceAll('API', fixture.url)
      .replace('PIN', pin)
      .replace('TOKEN', tokenOf('app'))
      .replace('REPORT', urlOf(report))

    expect(await readReport(urlOf(app), report)).toBe(expected.replace('REVISION', String(shared.revision())))
    expect((await records()).has(pin)).toBe(isAllowed)
    for (const server of [report, app]) server.close()
  })
})
