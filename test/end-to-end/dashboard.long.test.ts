/**
 * The web page in a browser, with three real peers. Each test continues with the cluster that the one before has left,
 * and leaves all peers running.
 */
import { mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page, Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { complaintsOf, expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { cidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

describe.skipIf(!hasBrowser)(`the web page${!hasBrowser ? ' (skipped: chromium is missing)' : ''}`, () => {
  let cluster: SpawnedCluster
  let browser: Browser
  let peer: SpawnedPeer
  let page: Page
  let token: string
  let complaints: string[]

  beforeAll(async () => {
    cluster = await SpawnedCluster.of(3)
    peer = await cluster.follower()
    browser = await launchBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.[Symbol.asyncDispose]()
  })
  beforeEach(async () => {
    const context = await browser.newContext({ viewport: { width: 1280, height: 900 } })
    page = await context.newPage()
    complaints = complaintsOf(page)
    await page.goto(peer.runFile.api)
  })
  afterEach(async () => {
    await page.context().close()
    expect(complaints).toEqual([])
  })

  const heading = (text: string) => page.getByRole('heading', { level: 1, name: text })
  const row = (name: string) => page.getByRole('row').filter({ hasText: name })

  it('shows a file on all machines after it was added', async () => {
    await heading('All 3 machines are ready').waitFor()
    await expectAccessible(page)
    await page.setViewportSize({ width: 360, height: 640 })
    const frame = page.locator('.nothing')
    expect(await frame.evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)).toBe(0)
    await page
      .getByLabel('Files to add')
      .setInputFiles({ name: 'cat.txt', mimeType: 'text/plain', buffer: Buffer.from('miaow') })
    await heading('Everything is on 3 of 3 machines').waitFor()
    await row('cat.txt').getByText('3 of 3').waitFor()
    await row('cat.txt').getByRole('link').click()
    await page
      .getByText(/^Complete, checked /u)
      .nth(2)
      .waitFor()
  })

  it('marks public pins, and says if new files are public', async () => {
    const marks = [row('cat.txt').getByText('Public'), page.getByText('New files are public')]
    for (const visibility of ['public', 'private']) {
      await peer.must('pin', 'set', 'cat.txt', `--${visibility}`)
      await peer.must('cluster', 'set', 'visibility', visibility)
      for (const mark of marks) {
        await expect.poll(() => mark.count(), { timeout: 20_000 }).toBe(visibility === 'public' ? 1 : 0)
      }
    }
  })

  it('adds a folder that is dropped on it', async () => {
    const album = cluster.directoryOf('album')
    mkdirSync(join(album, 'summer'), { recursive: true })
    writeFileSync(join(album, 'summer', 'sea.txt'), 'blue')
    const devtools = await page.context().newCDPSession(page)
    const data = { items: [], files: [album], dragOperationsMask: 1 }
    const hint = page.getByText('Drop to keep it on 3 machines')
    // Chromium sometimes ignores a drop that follows at once. A mouse sends many `dragOver` events before it.
    for (let isIgnored = true; isIgnored;) {
      for (const type of ['dragEnter', 'dragOver', 'dragOver', 'drop'] as const) {
        await devtools.send('Input.dispatchDragEvent', { type, x: 500, y: 500, data })
      }
      const isTaken = hint.waitFor({ state: 'hidden', timeout: 2000 })
      isIgnored = await isTaken.then(
        () => false,
        () => true,
      )
    }
    await row('album').getByText('3 of 3').waitFor()
    expect(await peer.must('cat', 'album/summer/sea.txt')).toBe('blue')
  })

  it('adds a folder without a file that the browser cannot read, and says so', async () => {
    const trip = cluster.directoryOf('trip')
    mkdirSync(trip)
    for (const name of ['kept.txt', 'lost.txt']) writeFileSync(join(trip, name), name)
    const loseOneFile = async (route: Route): Promise<void> => {
      rmSync(join(trip, 'lost.txt'))
      await route.abort()
    }
    await page.route('**/add?*', loseOneFile, { times: 1 })
    await page.getByLabel('Folder to add').setInputFiles(trip)
    await page.getByText('Cannot read trip/lost.txt. Everything else is in a partial version of “trip”').waitFor()
    expect(await peer.cli('ls', 'trip')).toMatchObject({
      stdout: expect.stringContaining('kept.txt'),
      stderr: expect.stringContaining('trip@1 is partial'),
    })
  })

  it('stores no empty file in the place of a file that the browser cannot read', async () => {
    const mail = cluster.directoryOf('mail')
    mkdirSync(mail)
    for (const name of ['empty.txt', 'growing.txt']) writeFileSync(join(mail, name), '')
    const fillOneFile = async (route: Route): Promise<void> => {
      writeFileSync(join(mail, 'growing.txt'), 'text')
      await route.continue()
    }
    // The page looks up the name after it has measured the files, and before it sends them.
    await page.route(({ searchParams }) => searchParams.get('name') === 'mail', fillOneFile, { times: 1 })
    await page.getByLabel('Folder to add').setInputFiles(mail)

    await page.getByText('Cannot read mail/growing.txt. Everything else is in a partial version of “mail”').waitFor()
    const { stdout } = await peer.cli('ls', 'mail')
    expect(stdout).toContain('empty.txt')
    expect(stdout).not.toContain('growing.txt')
  })

  it('opens a file in a new tab, where it cannot use the page', async () => {
    const opened = page.context().waitForEvent('page')
    await row('cat.txt').getByRole('link').click()
    await page.getByRole('link', { name: 'Open in a new tab' }).click()
    const tab = await opened
    await tab.getByText('miaow').waitFor()
    expect(await tab.evaluate('[origin, opener].join()')).toBe('null,')
    // The browser saves the file with this name.
    expect(new URL(tab.url()).searchParams.get('filename')).toBe('cat.txt')
  })

  it('pins a CID that is pasted, finds it by a part of its name, removes it and takes that back', async () => {
    const added = await peer.must('add', '--no-pin', '-Q', 'README.md')
    const search = page.getByRole('searchbox')
    await search.fill(added.trim())
    await page.getByLabel('Name of the new pin').fill('Read <b>me</b>')
    await page.getByRole('button', { name: 'Pin it on 3 machines' }).click()
    await row('Read <b>me</b>').getByText('3 of 3').waitFor()

    await search.fill('READ <')
    await row('cat.txt').waitFor({ state: 'detached' })
    const before = await peer.must('pin', 'ls', '--json')
    await row('Read <b>me</b>').getByRole('link').click()
    await page.getByRole('button', { name: 'Remove from all machines' }).click()
    await page.getByText('No pin has “READ <” in its name').waitFor()
    await page.getByRole('button', { name: 'Undo' }).click()
    await row('Read <b>me</b>').waitFor()
    expect(await peer.must('pin', 'ls', '--json')).toBe(before)
  })

  it('adds versions, and removes only the chosen one of two pins with the same content', async () => {
    for (const [name, text, message] of [
      ['plan.txt', 'first plan', 'was added'],
      ['plan.txt', 'second plan', 'was added as version 2'],
      ['copy.txt', 'second plan', 'was added'],
    ] as const) {
      const path = join(cluster.directory, name)
      writeFileSync(path, text)
      utimesSync(path, 1000, 1000)
      await page.getByLabel('Files to add').setInputFiles(path)
      await page.getByText(`${name} ${message}`, { exact: true }).first().waitFor()
    }
    await row('plan.txt').getByRole('link').click()
    await page.getByText('also pinned as copy.txt@1').waitFor()
    await page.getByRole('button', { name: 'Remove version 2' }).click()
    await page.getByText('Another pin keeps the content').first().waitFor()
    await page.goto('about:blank')
    const versions = async (): Promise<string> => await (await peer.fetch('/requests?name=plan.txt')).text()
    await until('version 2 is removed', async () => !(await versions()).includes('"version":2'))
    expect(await peer.must('cat', 'plan.txt')).toBe('first plan')
    expect(await peer.must('cat', 'copy.txt')).toBe('second plan')
  })

  it('removes a pin also when the person leaves the page at once', async () => {
    await row('album').getByRole('link').click()
    await page.getByRole('button', { name: 'Remove from all machines' }).click()
    await page.goto('about:blank')
    await expect.poll(() => peer.must('pin', 'ls'), { timeout: 20_000 }).not.toContain('album')
  })

  it('shows that another machine leads after the leader was killed, and that the old one is back', async () => {
    const leader = await cluster.leader()
    const machine = (name: string) => page.getByRole('list', { name: 'Machines' }).getByRole('link', { name })
    await machine(leader.name).getByText('Leader').waitFor()
    await leader.kill()
    await heading(`${leader.name} has not answered since`).waitFor()
    await machine(leader.name).getByText('Leader').waitFor({ state: 'detached' })
    const next = await cluster.leader(cluster.peers.filter((each) => each !== leader))
    await machine(next.name).getByText('Leader').waitFor()
    await page.emulateMedia({ colorScheme: 'dark' })
    await expectAccessible(page)

    await leader.start()
    await heading('Everything is on 3 of 3 machines').waitFor()
  })

  it('is red while a pin is only on a machine that may be away and is off', async () => {
    const attic = cluster.peers.find((each) => each !== peer) as SpawnedPeer
    const thesis = join(cluster.directoryOf('files'), 'thesis')
    mkdirSync(join(thesis, '..'), { recursive: true })
    writeFileSync(thesis, 'the only copy')
    await attic.must('add', thesis, '--replication', '1', '--allocations', attic.name, '--wait')
    await peer.must('peers', 'set', attic.name, 'away', 'on')
    await attic.stop()

    await heading('1 pin has no reachable copy').waitFor()
    await page.getByText(`Start ${attic.name} again.`).waitFor()
    await page.getByRole('button', { name: 'Show which' }).click()
    await row('cat.txt').waitFor({ state: 'detached' })
    await row('thesis').waitFor()
    await expectAccessible(page)
    expect(await peer.must('status')).toMatch(/^thesis\t\w+\t0 of 1\t/mu)

    await attic.start()
    await heading('Everything has all of its copies').waitFor()
    await peer.must('peers', 'set', attic.name, 'away', 'off')
    await peer.must('rm', 'thesis')
  })

  it('fits on a phone, and says how to go on when its own peer stops', async () => {
    await page.setViewportSize({ width: 390, height: 844 })
    await row('cat.txt').waitFor()
    await expectAccessible(page)
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    await peer.stop()
    await heading(`${peer.name} does not answer`).waitFor()
    await peer.start()
    await heading('Everything is on 3 of 3 machines').waitFor()
  })

  it('asks for a token if the peer needs one, until the tab is closed', async () => {
    token = (await peer.must('users', 'add', 'anna', '--owner', 'local')).trim()
    // No machine has this content. anna does not see the pin, so all her pins are complete.
    await peer.fetch(`/pins/${cidOf('of bob')}?owner=bob&name=of-bob`, { method: 'POST' })
    const guestToken = (await peer.must('users', 'add', 'guest', '--scope', 'read')).trim()
    await peer.stop()
    const path = join(peer.directory, 'config.json')
    const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly api: object }
    writeFileSync(path, JSON.stringify({ ...config, api: { ...config.api, requireLogin: true } }))
    await peer.start()
    await page.reload()

    await page.getByLabel('Token').fill('wrong')
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.getByText('This token is wrong').waitFor()
    await expectAccessible(page)
    await page.getByLabel('Token').fill(token)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await heading('Everything is on 3 of 3 machines').waitFor()
    await page.reload()
    await heading('Everything is on 3 of 3 machines').waitFor()
    await row('cat.txt').waitFor()
    expect(await row('of-bob').count()).toBe(0)
    await page.getByRole('button', { name: 'Sign out anna' }).click()

    await page.getByLabel('Token').fill(guestToken)
    await page.getByRole('button', { name: 'Sign in' }).click()
    await page.getByText('Read only').waitFor()
    await row('cat.txt').getByRole('link').click()
    await page.getByRole('button', { name: 'Copy CID' }).waitFor()
    expect(await page.getByRole('button', { name: /add|remove/iu }).count()).toBe(0)
  })

  it('opens files and web sites in new tabs, which cannot send the token', async () => {
    const site = cluster.directoryOf('site')
    mkdirSync(site)
    writeFileSync(join(site, 'index.html'), '<title>Site</title><a href="next.html"><img src="dot.svg" alt="dot"></a>')
    writeFileSync(join(site, 'next.html'), 'the next page')
    writeFileSync(join(site, 'dot.svg'), '<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>')
    await peer.must('add', site)
    await page.getByLabel('Token').fill(token)
    await page.getByRole('button', { name: 'Sign in' }).click()
    const open = async (name: string, link: string, button: 'left' | 'middle'): Promise<Page> => {
      await page.getByRole('link', { name: 'Files', exact: true }).click()
      await row(name).getByRole('link').click()
      const opened = page.context().waitForEvent('page')
      await page.getByRole('link', { name: link }).click({ button })
      return await opened
    }

    await (await open('cat.txt', 'Open in a new tab', 'middle')).getByText('miaow').waitFor()
    const tab = await open('site', 'Open the site', 'left')
    await tab.waitForLoadState()
    expect(await tab.evaluate('[document.title, document.images[0].naturalWidth].join()')).toBe('Site,7')
    await tab.getByAltText('dot').click()
    await tab.getByText('the next page').waitFor()

    await page.getByLabel('Whoever gets the link can see this for').selectOption('a month')
    await expectAccessible(page)
  })
})
