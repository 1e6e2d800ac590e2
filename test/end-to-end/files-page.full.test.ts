/** Names, versions and domains on the web page, in a browser, with two real peers. */
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

import { expectAccessible, hasBrowser } from '../support/processes/browser.ts'
import {
  add,
  button,
  client,
  download,
  link,
  open,
  page,
  peer,
  replaceTab,
  row,
  shows,
  titles,
  useFilesPage,
  WAIT,
  write,
} from '../support/processes/files-page.ts'

describe.skipIf(!hasBrowser)(`the files on the web page${hasBrowser ? '' : ' (skipped: no chromium)'}`, () => {
  useFilesPage()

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
    await shows('Only the older versions were removed')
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
    await site.getByText('it runs').waitFor()
    expect(await site.locator('body').innerText()).toBe('it runs')
  })

  it('publishes a name on a domain, and unpublishes it', async () => {
    await add('blog', { 'index.html': 'my blog' })
    await page.goto(peer.signInUrl)
    await button('Sign out local').waitFor()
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

    await peer.must('pin', 'set', '--private', 'blog')
    await add('blog', { '.env': 'key' })
    await open('#name=blog&version=1')
    await button('Publish on a domain').click()
    await page.getByRole('textbox', { name: 'Domain' }).fill('blog.localhost')
    await button('Publish').click()
    await shows('contains ".env"')
    await button('Publish anyway').waitFor()
    expect(await page.getByText('--allow-secrets').count()).toBe(0)
    await expectAccessible(page)
  })

  it('asks before it adds to a name that is public, or comes from a folder', async () => {
    const choose = (files: Record<string, string>): Promise<void> =>
      page.getByLabel('Folder to add').setInputFiles(write('portal', files))
    await add('portal', { 'index.html': 'my portal' })
    await open('')
    await choose({ 'index.html': 'my new portal' })
    await button('Add as the next version').click()
    await shows('portal was added as version 2')

    await peer.must('pin', 'set', '--public', 'portal')
    await choose({ 'tax.txt': 'my income' })
    await shows('This name is public')
    await expectAccessible(page)
    await button('Choose another name').click()
    await page.getByRole('textbox', { name: 'New name' }).fill('taxes')
    await page.keyboard.press('Enter')
    await shows('taxes was added')
    expect(await all(client.requests({ name: 'taxes' }))).toMatchObject([{ visibility: 'private' }])

    await choose({ '.env': 'key' })
    await button('Publish as the next version').click()
    await shows('Take such files out of the folder')
    expect(await page.getByText('--allow-secrets').count()).toBe(0)
    expect(await all(client.requests({ name: 'portal' }))).toHaveLength(2)
    await button('Dismiss').click()
  })

  it('shows each user only their names, and only the buttons that the scope allows', async () => {
    for (const text of ['one', 'two']) await peer.must('add', write('diary', { 'a/day.txt': text }), '--owner', 'alice')
    await add('diary', { 'secret.txt': 'of the administrators' })
    const signIn = async (scope: 'pin' | 'read' | 'add'): Promise<void> => {
      const { token } = await client.addUser({ name: `may-${scope}`, scope, owner: 'alice' })
      await replaceTab()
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
    // The page shows the list without the search for a moment, and that list ends with another name.
    await expect.poll(async () => (await titles()).join(), WAIT).toMatch(/^(blog[^,]*,)?log 000,.*,log 04\d$/u)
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
