/** Names, versions and the file browser of the web page, in a browser, with two real peers. The files on the disk are the oracle. */
import * as dagPb from '@ipld/dag-pb'
import { createClient, type PinsetClient } from '@pinset/client'
import type { PeerId } from '@pinset/interface'
import { UnixFS } from 'ipfs-unixfs'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../pack-files.ts'
import { complaintsOf, expectAccessible, hasBrowser, launchBrowser } from './browser.ts'
import { bytesOf, cidOf, TestCluster, type TestPeer } from './harness.ts'
import { silence, video, writeFiles } from './sample-files.ts'

const WAIT = { timeout: 30_000 }
/** Tells whether it runs, and in which origin. */
const SCRIPT = '<script>document.title = "ran in " + origin</script>'

let cluster: TestCluster
let peer: TestPeer
let client: PinsetClient
let browser: Browser
let page: Page
let complaints: string[]

const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
const row = (name: string): Locator => page.getByRole('row').filter({ has: link(name) })
const titles = (): Promise<string[]> => page.locator('.row-name').allInnerTexts()
const open = (hash: string): Promise<unknown> => page.goto(`${peer.runFile.api}/${hash}`)
const shows = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor()

describe.skipIf(!hasBrowser)(`the files on the web page${hasBrowser ? '' : ' (skipped: no chromium)'}`, () => {
  beforeAll(async () => {
    cluster = await TestCluster.of(2)
    peer = cluster.peer(1)
    client = createClient({ url: peer.runFile.api })
    browser = await launchBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.[Symbol.asyncDispose]()
  })
  beforeEach(async () => {
    page = await (await browser.newContext({ viewport: { width: 1280, height: 900 } })).newPage()
    complaints = complaintsOf(page)
  })
  afterEach(async () => {
    await page.context().close()
    expect(complaints).toEqual([])
  })

  it('has one row for the versions of a folder that is added again, and browses each', async () => {
    await open('')
    for (const text of ['one', 'two']) {
      await page.getByLabel('Folder to add').setInputFiles(write('notes', { 'home/todo.txt': text, [text]: '' }))
      await shows(text === 'one' ? 'notes was added' : 'notes was added as version 2')
    }
    await expect.poll(() => row('notes').innerText(), WAIT).toMatch(/^notes\s+2\s+\d+ B\s+2 of 2\s+\d.*\s+\d/u)
    expect(await page.getByRole('columnheader', { name: 'Owner' }).count()).toBe(0)
    await expectAccessible(page)

    await link('notes').press('Enter')
    await link('home').press('Enter')
    await link('todo.txt').press('Enter')
    await expect.poll(() => page.locator('pre').innerText(), WAIT).toBe('two')
    await page.getByRole('link', { name: /^Version 1/u }).click()
    await page.reload()
    await expect.poll(() => page.locator('pre').innerText(), WAIT).toBe('one')
    await expectAccessible(page)
    for (let step = 0; step < 3; step += 1) await page.goBack()
    await link('two').click()
    await shows('This file is empty')
    await page.getByRole('link', { name: /^Version 1/u }).click()
    await shows('This version has no “two”')
    await expectAccessible(page)
    await link('All files').click()
    await expect.poll(() => page.locator(':focus').innerText(), WAIT).toBe('notes')
  })

  it('rolls back, but not over a version that somebody has just added', async () => {
    for (const text of ['one', 'two']) await add('shop', { 'index.html': text })
    await open('#name=shop&version=1')
    await button('Roll back to version 1').click()
    await add('shop', { 'index.html': 'three' })
    await button('Roll back').click()
    await shows('nothing was rolled back')
    await expectAccessible(page)
    expect(await peer.must('cat', 'shop/index.html')).toBe('three')

    await button('Cancel').click()
    await link('Version 3').waitFor()
    await button('Roll back to version 1').click()
    await button('Roll back').click()
    await shows('Version 4 has the content of version 1')
    expect(await peer.must('cat', 'shop/index.html')).toBe('one')
  })

  it('removes one version with an undo, and all versions after a confirmation', async () => {
    for (const text of ['one', 'two', 'three']) await add('drafts', { text })
    const versions = async (): Promise<number[]> =>
      (await all(client.requests({ name: 'drafts' }))).map(({ version }) => version)
    await open('#name=drafts')
    await button('Remove version 3').dblclick({ delay: 100 })
    await button('Undo').click()
    await page.getByRole('link', { name: /^Version 2/u }).click()
    await button('Remove version 2').click()
    await button('Close the message').click()
    await expect.poll(versions, WAIT).toEqual([3, 1])

    await button('Remove all').click()
    await expectAccessible(page)
    await add('drafts', { text: 'not seen' })
    await button('Remove 2 versions').click()
    await shows('drafts was removed')
    expect(await versions()).toEqual([4])
  })

  it('keeps a pin that somebody changes while its removal can be undone', async () => {
    const cid = await add('wanted', { text: 'wanted' })
    await open('#name=wanted')
    await button('Remove from all machines').click()
    // The message stays while the pointer is on it.
    await button('Undo').hover()
    await client.pin(cid, { name: 'wanted-too' })
    await row('wanted-too').waitFor()
    await button('Close the message').click()
    await shows('wanted was not removed')
    expect(await peer.must('cat', 'wanted/text')).toBe('wanted')
  })

  it('opens a private site with absolute paths from the address that `pinset start` prints', async () => {
    await add('app', {
      'index.html': '<body><script src="/assets/a.js"></script>',
      'assets/a.js': 'document.write("it runs")',
    })
    await open('#name=app')
    const [site] = await Promise.all([page.context().waitForEvent('page'), link('Open the site').click()])
    await expect
      .poll(
        () =>
          site
            .locator('body')
            .innerText()
            .catch(() => ''),
        WAIT,
      )
      .toBe('it runs')
  })

  it('publishes a name on a domain, and unpublishes it', async () => {
    await add('blog', { 'index.html': 'my blog' })
    await open('#name=blog')
    await button('Publish on a domain').click()
    await page.getByRole('textbox', { name: 'Domain' }).fill('no domain')
    await button('Publish').click()
    await page.getByRole('alert').waitFor()
    await expectAccessible(page)
    await page.getByRole('textbox', { name: 'Domain' }).fill('blog.localhost')
    await page.keyboard.press('Enter')
    await shows('serves version 1')
    const [site] = await Promise.all([page.context().waitForEvent('page'), link('blog.localhost').click()])
    await site.getByText('my blog').waitFor()
    await expectAccessible(page)
    await link('All files').click()
    await expect.poll(() => row('blog').innerText(), WAIT).toMatch(/Public\s+blog\.localhost/u)
    await expectAccessible(page)
    await link('blog').click()
    await button('Unpublish blog.localhost').click()
    await button('Unpublish').click()
    await shows('is no longer published')
    expect(await all(client.domains())).toEqual([])

    await add('blog', { '.env': 'key' })
    await open('#name=blog&version=1')
    await button('Publish on a domain').click()
    await shows('blog contains .env')
    await button('Publish anyway').waitFor()
    await expectAccessible(page)
  })

  it.each(['127.0.0.1', 'localhost'])('downloads the bytes of files and folders at %s', async (host) => {
    const odd = 'ä #?%41 &+.bin'
    const files = { [`a b/${odd}`]: bytesOf('large', 700_000), 'a b/index.html': 'a page', top: 'top' }
    await add('archive', files)
    await page.goto(`${peer.runFile.api.replace('127.0.0.1', host)}/#name=archive`)
    const tar = await download(link('Download as .tar'), 'archive.tar')
    const unpacked = cluster.directoryOf(`unpacked-${host}`)
    mkdirSync(unpacked)
    execFileSync('tar', ['-xf', tar, '-C', unpacked])
    execFileSync('diff', ['-r', `${unpacked}/archive`, cluster.directoryOf('archive')])
    await link('a b').click()
    await link(odd).click()
    await page.reload()
    await shows('No preview')
    await expectAccessible(page)
    const saved = await download(link('Download'), odd.replace('?', '_'))
    expect(readFileSync(saved).equals(bytesOf('large', 700_000))).toBe(true)
  })

  it('previews pictures, sound, video and text, and runs no script of them in its origin', async () => {
    await add('media', {
      '1.svg': `<svg xmlns="http://www.w3.org/2000/svg" width="70" height="70"><circle cx="35" cy="35" r="30"/>${SCRIPT}</svg>`,
      '2.wav': silence(),
      '3.webm': await video(page),
      '4.html': `<b>bold</b>${SCRIPT}`,
      '10.txt': 'ä'.repeat(60_000),
    })
    await open('#name=media')
    await link('1.svg').click()
    const property = (selector: string, name: string): Promise<unknown> =>
      page.evaluate(`document.querySelector('${selector}')?.${name}`)
    const next = async (): Promise<void> => {
      await expectAccessible(page)
      expect(await page.title()).toBe('media – Pinset')
      await page.keyboard.press('ArrowRight')
    }
    const originInNewTab = async (): Promise<string> => {
      const opened = page.context().waitForEvent('page')
      await link('Open in a new tab').click()
      await (await opened).waitForLoadState()
      return await (await opened).evaluate('origin')
    }
    await expect.poll(() => property('.preview img', 'naturalWidth'), WAIT).toBe(70)
    expect(await originInNewTab()).toBe('null')
    await next()
    await expect.poll(() => property('audio', 'duration'), WAIT).toBe(1)
    await next()
    await expect.poll(() => property('video', 'videoWidth'), WAIT).toBe(320)
    await next()
    await expect.poll(() => page.locator('pre').innerText(), WAIT).toBe(`<b>bold</b>${SCRIPT}`)
    expect(await originInNewTab()).toBe('null')
    await next()
    await shows('These are the first 100 kB')
    expect(await page.locator('pre').innerText()).toBe('ä'.repeat(50_000))
  })

  it('shows a large folder in pages, with folders first, and filters it', async () => {
    const names = Array.from({ length: 250 }, (_, at) => `photo ${at + 1}.txt`)
    await add('many', { ...Object.fromEntries(names.map((name) => [name, name])), 'zoo/cat': 'cat' })
    await open('#name=many')
    await expect.poll(titles, WAIT).toEqual(['zoo', ...names.slice(0, 99)])
    await button('Next').click()
    await expect.poll(titles, WAIT).toEqual(names.slice(99, 199))
    await page.getByLabel('Filter this folder').fill('O 25')
    await expect.poll(titles, WAIT).toEqual(['photo 25.txt', 'photo 250.txt'])
    await expectAccessible(page)
    await link('photo 25.txt').press('ArrowDown')
    await page.keyboard.press('Enter')
    await expect.poll(() => page.locator('pre').innerText(), WAIT).toBe('photo 250.txt')
    await page.goBack()
    await expect.poll(titles, WAIT).toHaveLength(2)
  })

  it('shows odd names as text, on a phone too', async () => {
    const long = 'long'.repeat(60)
    const folder = write('odd', { '<img src=x>': '', 'photo\u202egpj.exe': '', [long]: 'long' })
    writeFileSync(Buffer.concat([Buffer.from(`${folder}/caf`), Buffer.of(0xe9)]), '')
    symlinkSync(long, join(folder, 'shortcut'))
    await peer.must('add', folder, '--name', `a/b&c=#${'x'.repeat(70)}`)
    await page.setViewportSize({ width: 360, height: 640 })
    await open('')
    const name = `a/b&c=#${'x'.repeat(70)}`
    await expect.poll(() => row(name).innerText(), WAIT).toMatch(/2 of 2[^]*\d:\d\d/u)
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
    await link(name).click()
    await expect.poll(titles, WAIT).toEqual(['<img src=x>', 'caf\ufffd', long, 'photo\ufffdgpj.exe', 'shortcut'])
    await shows('Symbolic link')
    await shows('cannot open an entry')
    await page.emulateMedia({ colorScheme: 'dark' })
    await expectAccessible(page)
    await link(long).click()
    await page.locator('pre').waitFor()
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  })

  it('says why it cannot show content, and shows the content when it arrives', async () => {
    const json = CID.createV1(0x0129, identity.digest(Buffer.from('{"a":1}')))
    const notUnixfs = CID.createV1(dagPb.code, identity.digest(dagPb.encode({ Data: Uint8Array.of(255), Links: [] })))
    const empty = CID.createV1(
      dagPb.code,
      identity.digest(dagPb.encode({ Data: new UnixFS({ type: 'directory' }).marshal(), Links: [] })),
    )
    await client.pin(json)
    await client.pin(notUnixfs, { name: 'other' })
    await client.pin(empty, { name: 'empty' })
    await client.pin((await peer.must('add', '--no-pin', '-Q', write('direct', { a: 'direct' }))).trim(), {
      name: 'direct',
      mode: 'direct',
    })
    await client.pin(cidOf('comes later'), { name: 'later' })
    for (const [hash, text] of [
      [`#cid=${json.toString()}`, 'This is not a file or a folder'],
      ['#name=other', 'This cannot be read'],
      ['#name=empty', 'This folder is empty'],
      ['#name=empty&path=a/b', 'This version has no “a/b”'],
      ['#name=empty&version=7', 'There is no such version'],
      ['#name=unknown', 'This is not pinned'],
      ['#name=direct', 'Only the first block is kept'],
      ['#name=later', 'The content has not arrived yet'],
    ] as const) {
      await open(hash)
      await shows(text)
      await expectAccessible(page)
    }
    await client.add([{ path: 'later', content: 'comes later' }], { rawLeaves: true, pin: { name: 'later' } })
    await expect.poll(() => page.locator('pre').innerText(), WAIT).toBe('comes later')
  })

  it('says that all copies of a file are damaged', async () => {
    const content = Buffer.from('these bytes rot on every disk')
    const folder = write('rotten', { 'a.txt': content })
    await peer.must('add', folder, '--raw-leaves', '--wait')
    for (const { directory } of cluster.peers)
      for (const block of packedBlocks(join(directory, 'ipfs'))) if (block.bytes.equals(content)) rot(block)
    await peer.cli('verify', 'rotten')
    await open('')
    await row('rotten').getByText('0 of 2, damaged').waitFor()
    await expectAccessible(page)
    await open('#name=rotten&file=a.txt')
    await shows('A copy is damaged')
    await expectAccessible(page)
    await peer.must('add', folder, '--raw-leaves')
    await expect.poll(() => page.locator('pre').innerText(), { timeout: 60_000 }).toBe(content.toString())
  })

  it('says that the machine with the only copy is off, and continues when it is back', async () => {
    const other = cluster.peer(2)
    const onlyThere = {
      replicationFactorMin: 1,
      replicationFactorMax: 1,
      userAllocations: [other.runFile.peerId as PeerId],
    }
    const there = createClient({ url: other.runFile.api })
    for (let version = 1; version <= 8; version += 1)
      await there.add([{ path: 'far', content: `far ${version}` }], {
        pin: { name: 'far', isPartial: version === 8, ...onlyThere },
      })
    await open('')
    await row('far').getByText('1 of 1').waitFor()
    await other.stop()
    await link('far').click()
    await shows('No machine with a copy answers')
    await shows('This version is partial')
    await expectAccessible(page)
    await other.start()
    await expect.poll(() => page.locator('pre').innerText(), { timeout: 90_000 }).toBe('far 8')
    await button('Next').click()
    await page.getByRole('link', { name: /^Version 1 /u }).waitFor()
    await cluster.leader()
  })

  it('shows each user only their names, and only the buttons that the scope allows', async () => {
    for (const text of ['one', 'two']) await peer.must('add', write('diary', { 'a/day.txt': text }), '--owner', 'alice')
    await add('diary', { 'secret.txt': 'of the administrators' })
    const signIn = async (scope: 'pin' | 'read' | 'add'): Promise<void> => {
      const { token } = await client.addUser({ name: `may-${scope}`, scope, owner: 'alice' })
      await page.close()
      page = await page.context().newPage()
      // The peer asks for a token behind a reverse proxy.
      await page.setExtraHTTPHeaders({ 'x-forwarded-for': '192.0.2.1' })
      await open('')
      await page.getByLabel('Token').fill(token)
      await button('Sign in').click()
      await button(`Sign out may-${scope}`).waitFor()
    }
    await signIn('pin')
    await expect.poll(titles, WAIT).toEqual(['diary'])
    expect(await page.getByRole('columnheader', { name: 'Owner' }).count()).toBe(0)
    await open('#name=diary&owner=alice&version=1&path=a&file=day.txt')
    await expect.poll(() => page.locator('pre').innerText(), WAIT).toBe('one')
    expect(readFileSync(await download(link('Download'), 'day.txt'), 'utf8')).toBe('one')
    await button('Roll back to version 1').waitFor()
    expect(await button('Publish on a domain').count()).toBe(0)
    await expectAccessible(page)

    await signIn('read')
    await page.getByRole('searchbox').fill('diary')
    await expect.poll(titles, WAIT).toEqual(['diary', 'diary'])
    await expectAccessible(page)
    await row('diary').filter({ hasText: 'alice' }).getByRole('link').click()
    await page.getByRole('link', { name: /^Version 1/u }).click()
    await shows('This is an old version')
    await download(link('Download a'), 'a.tar')
    expect(await page.getByRole('button', { name: /remove|roll|publish/iu }).count()).toBe(0)

    await signIn('add')
    await link('diary').click()
    await shows('You cannot open files')
    await expectAccessible(page)
  })

  it('reads a long list in pages by name, and follows its changes', async () => {
    const names = Array.from({ length: 520 }, (_, at) => `log ${String(at).padStart(3, '0')}`)
    const inline = (name: string): CID => CID.createV1(0x55, identity.digest(Buffer.from(name)))
    await client.pinMany(
      names.map((name) => ({ cid: inline(name), name })),
      { visibility: 'private' },
    )
    await open('')
    await page.getByRole('searchbox').fill('log')
    await expect.poll(async () => (await titles()).at(-1), WAIT).toMatch(/^log 04/u)
    const [last = ''] = (await titles()).slice(-1)
    const rest = names.slice(names.indexOf(last) + 1)
    await button('Next').click()
    await expect.poll(titles, WAIT).toEqual(rest.slice(0, 50))
    await expectAccessible(page)
    await client.unpin(inline(rest[0] ?? ''))
    await expect.poll(titles, WAIT).toEqual(rest.slice(1, 51))
    await button('Previous').click()
    await row('log 000').waitFor()
  })
})

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list = []
  for await (const item of items) list.push(item)
  return list
}

function write(name: string, files: Parameters<typeof writeFiles>[1]): string {
  return writeFiles(cluster.directoryOf(name), files)
}

/** @returns the CID. */
async function add(name: string, files: Parameters<typeof write>[1]): Promise<string> {
  return (await peer.must('add', '-Q', write(name, files))).trim()
}

/** @returns the path of the saved file. */
async function download(from: Locator, name: string): Promise<string> {
  const [saved] = await Promise.all([page.waitForEvent('download'), from.click()])
  expect(saved.suggestedFilename()).toBe(name)
  return await saved.path()
}
