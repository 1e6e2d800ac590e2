/** The way from the output of `npm start` and `pinset up` to the web page of an administrator, in a browser. */
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import type { Browser, Locator, Page, Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { hasTerminal, TestTerminal } from '../../packages/cli/test/terminal.ts'
import { complaintsOf, expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { writeFiles } from '../support/processes/sample-files.ts'
import { inlineCidOf, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

const SCRIPT = join(import.meta.dirname, '..', '..', 'scripts', 'local-cluster.ts')
const PRINTED_LINK = /As an administrator: (\S+\.html)/u

describe.skipIf(!hasBrowser)('signing in on the machine of a peer', () => {
  let cluster: SpawnedCluster
  let peer: SpawnedPeer
  let browser: Browser
  let page: Page
  let complaints: string[]

  beforeAll(async () => {
    cluster = await SpawnedCluster.of(1)
    peer = cluster.peer(1)
    browser = await launchBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.[Symbol.asyncDispose]()
  })
  beforeEach(async () => {
    page = await (await browser.newContext()).newPage()
    complaints = complaintsOf(page)
  })
  afterEach(async () => {
    await page.context().close()
    expect(complaints).toEqual([])
  })

  const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
  const button = (name: string): Locator => page.getByRole('button', { name, exact: true })

  it.skipIf(!hasTerminal).each([
    ['npm start', `node ${SCRIPT} --peers 1 --ports any --data demo`],
    ['pinset up', 'pinset up --foreground --listen /ip4/127.0.0.1/tcp/0 --api 127.0.0.1:0 --data up'],
  ])('%s prints a link without a token, which leads to invitations and users', async (_name, command) => {
    const env = { PINSET_IPFS_API: 'http://127.0.0.1:1' }
    await using terminal = await TestTerminal.open({ columns: 300, rows: 100, cwd: cluster.directory, env })
    terminal.type(`${command}\r`)
    const [, url = ''] = PRINTED_LINK.exec(await terminal.until((screen) => PRINTED_LINK.test(screen))) ?? []

    await page.goto(url)
    await button('Sign out local').waitFor()
    expect(page.url()).not.toContain('pinset_')

    // The tab also counts the problems, and this peer has no IPFS node.
    await page.getByRole('link', { name: /^Machines/u }).click()
    await button('Invite a machine').click()
    await page.getByLabel('Name of the new machine').fill('laptop')
    await button('Create the invitation').click()
    await button('Done').click()

    await link('Users').click()
    await button('Add a user').click()
    await page.getByLabel('Name of the person').fill('anna')
    await button('Add the user').click()
    await button('Copy the token').waitFor()

    terminal.type('\u0003')
    expect(await terminal.until((screen) => screen.endsWith('$'))).not.toContain('pinset_')
    expect(existsSync(new URL(url))).toBe(false)
  })

  it('shows the administration at the plain address only after the person has given a token', async () => {
    await page.goto(`${peer.runFile.api}/#machines`)
    await button('Sign in').click()
    await expectAccessible(page)
    await button('Cancel').click()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    await page.getByRole('heading', { name: '1 machine', exact: true }).waitFor()
    expect(await link('Users').or(button('Invite a machine')).count()).toBe(0)

    await button('Sign in').click()
    await page.getByLabel('Token').fill(peer.token)
    await button('Sign in').click()
    await button('Invite a machine').waitFor()
  })

  it.each(['wrong', 'pinset_wrong'])('refuses the token %s, and goes on after Escape', async (token) => {
    await page.goto(peer.runFile.api)
    await button('Sign in').click()
    await page.getByLabel('Token').fill(token)
    await button('Sign in').click()
    await page.getByText('This token is wrong').waitFor()
    expect(await page.evaluate('sessionStorage.length')).toBe(0)

    await page.keyboard.press('Escape')
    await peer.must('pin', 'add', inlineCidOf(token), '--name', token)
    await link(token).waitFor()
  })

  it('offers to go on without the stored token of a removed user', async () => {
    await page.goto(peer.runFile.api)
    await button('Sign in').click()
    await page.getByLabel('Token').fill(await peer.must('users', 'add', 'bob'))
    await button('Sign in').click()
    await button('Sign out bob').waitFor()
    await peer.fetch('/users/bob', { method: 'DELETE' })
    await page.reload()

    await button('Cancel').click()

    await page.getByRole('banner').getByRole('button', { name: 'Sign in' }).waitFor()
    expect(await page.evaluate('sessionStorage.length')).toBe(0)
  })

  it('opens files, and sites with absolute paths', async () => {
    const files = { 'index.html': '<body><script src="/a.js"></script>', 'a.js': 'document.write("it runs")' }
    await peer.must('add', writeFiles(cluster.directoryOf('app'), files))
    await page.goto(peer.signInUrl)
    await button('Sign out local').waitFor()
    await link('app').click()

    const [site] = await Promise.all([page.context().waitForEvent('page'), link('Open the site').click()])
    await site.getByText('it runs').waitFor()
    await site.close()

    await link('a.js').click()
    expect(await page.locator('pre').innerText()).toBe(files['a.js'])
  })

  it('ends when the peer stops, and the page goes on without a token', async () => {
    const [token] = /pinset_\w+/u.exec(readFileSync(new URL(peer.signInUrl), 'utf8')) ?? []
    const init = { headers: { authorization: `Bearer ${token}` } }
    expect((await peer.fetch('/id', init)).status).toBe(200)
    await page.goto(peer.signInUrl)
    await button('Sign out local').waitFor()

    await peer.kill()
    await peer.start()

    expect((await peer.fetch('/id', init)).status).toBe(401)
    await page.getByRole('banner').getByRole('button', { name: 'Sign in' }).waitFor()
    expect(peer.log).not.toContain('pinset_')
  })

  it('completes a removal at the sign-out, and then shows only a dialog that Escape does not close', async () => {
    await peer.stop()
    await peer.start({ PINSET_API_REQUIRE_LOGIN: 'true' })
    for (const name of ['letter', 'draft']) await peer.must('pin', 'add', inlineCidOf(name), '--name', name)
    await page.goto(peer.signInUrl)
    await link('draft').click()
    await page.getByRole('button', { name: /^Remove/u }).click()
    await link('letter').waitFor()

    // As on a slow network, the removal reaches the peer only after the sign-out.
    const removal = Promise.withResolvers<Route>()
    await page.route('**/requests/*', (route) => removal.resolve(route))
    await button('Sign out local').click()
    await page.getByLabel('Token').waitFor()
    await (await removal.promise).continue()
    expect(await page.content()).not.toMatch(/letter|draft|Connected to/u)
    await expect.poll(() => peer.must('ls'), { timeout: 20_000 }).not.toContain('draft')

    for (let count = 0; count < 3; count += 1) await page.keyboard.press('Escape')
    await page.getByLabel('Token').fill(peer.token)
    await button('Sign in').click()
    await link('letter').waitFor()
  })

  it('loads no code from a program that has taken the port, and asks for no token', async () => {
    await peer.must('pin', 'add', inlineCidOf('diary'), '--name', 'diary')
    await page.goto(peer.signInUrl)
    await link('diary').waitFor()
    await peer.kill()

    const destinations = new Set<unknown>()
    await using stranger = createServer(({ headers }, response) => {
      destinations.add(headers['sec-fetch-dest'])
      response.writeHead(401, { connection: 'close', 'content-type': 'text/html' }).end('<h1>A false page</h1>')
    })
    await once(stranger.listen(Number(new URL(peer.runFile.api).port), '127.0.0.1'), 'listening')
    await page.getByRole('heading', { name: /Sign in again|A false page/u }).waitFor()
    stranger.closeAllConnections()

    expect(destinations).not.toContain('document')
    expect(destinations).not.toContain('script')
    expect(await page.evaluate('sessionStorage.length')).toBe(0)
    expect(await link('diary').or(page.getByLabel('Token')).count()).toBe(0)
  })
})
