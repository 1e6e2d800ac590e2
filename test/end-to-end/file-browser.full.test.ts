/**
 * The file browser of the web page: folders, previews and downloads, in a browser, with two real peers. The files on
 * the disk are the oracle.
 */
import * as dagPb from '@ipld/dag-pb'
import { createClient } from '@pinset/client'
import type { PeerId } from '@pinset/interface'
import { UnixFS } from 'ipfs-unixfs'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../support/pack-files.ts'
import { expectAccessible, hasBrowser } from '../support/processes/browser.ts'
import {
  add,
  button,
  client,
  cluster,
  download,
  link,
  open,
  page,
  peer,
  row,
  shows,
  titles,
  useFilesPage,
  WAIT,
  write,
} from '../support/processes/files-page.ts'
import { silence, video } from '../support/processes/sample-files.ts'
import { bytesOf, cidOf } from '../support/processes/spawned-cluster.ts'

/** Tells whether it runs, and in which origin. */
const SCRIPT = '<script>document.title = "ran in " + origin</script>'

describe.skipIf(!hasBrowser)(`the file browser of the web page${hasBrowser ? '' : ' (skipped: no chromium)'}`, () => {
  useFilesPage()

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
    for (const { directory } of cluster.peers) {
      for (const block of packedBlocks(join(directory, 'ipfs'))) {
        if (block.bytes.equals(content)) rot(block)
      }
    }
    await peer.cli('verify', 'rotten')
    await open('')
    await row('rotten').getByText('0 of 2, needs repair').waitFor()
    await expectAccessible(page)
    await open('#name=rotten&file=a.txt')
    await shows('A copy needs repair')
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
    for (let version = 1; version <= 8; version += 1) {
      await there.add([{ path: 'far', content: `far ${version}` }], {
        pin: { name: 'far', isPartial: version === 8, ...onlyThere },
      })
    }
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
})
