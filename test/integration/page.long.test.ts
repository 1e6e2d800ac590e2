/**
 * What a person changes on the web page, in Chromium, with three real peers. The page must be built. The tests share a
 * cluster, and run in order.
 */
import { CommitOutcomeUnknownError, type ListedRequest, type MemberStatus } from '@pinset/interface'
import { allocationsOf } from '@pinset/model'
import type { Browser, Locator, Page, Route } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { cidText, type InProcessCluster, type InProcessPeer, until, type UserName } from '../support/peers/index.ts'
import { hang, override } from '../support/peers/overrides.ts'
import { findShards, randomFiles, startPool } from '../support/peers/pool.ts'
import { complaintsOf, expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'

const WAIT = { timeout: 30_000 }
const PHONE = { width: 360, height: 640 }
const DESKTOP = { width: 1100, height: 800 }

let pool: InProcessCluster
let peer: InProcessPeer
let browser: Browser
let page: Page
let complaints: string[]

const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
const checkbox = (name: string): Locator => page.getByRole('checkbox', { name: `Select ${name}`, exact: true })
const shows = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor()
const submit = (): Promise<void> => page.getByRole('dialog').locator('[type=submit]').click()
const versionsOf = (name: string): Promise<ListedRequest[]> => Array.fromAsync(peer.admin.requests({ name }))
const members = (): readonly MemberStatus[] => peer.cluster.clusterStatus().members

describe.skipIf(!hasBrowser)('changes on the web page', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    pool = await startPool([11, 11, 11])
    peer = pool.peers[0]
    for (const { peerId } of pool.peers.slice(1)) await peer.admin.changeMember(peerId, { vote: 'off' })
    browser = await launchBrowser()
  }, 180_000)
  afterAll(async () => {
    await browser?.close()
    await pool?.stop()
  })
  beforeEach(async () => {
    page = await browser.newPage({ viewport: DESKTOP })
    complaints = complaintsOf(page)
  })
  afterEach(async () => {
    await page.close()
    expect(complaints).toEqual([])
  })

  it('says at once that routing is off, when it pins a CID that no machine has', async () => {
    const cid = await cidText('only in the IPFS network')
    await open('alice')
    await page.getByRole('searchbox').fill(cid)
    await page.getByLabel('Name of the new pin').fill('outside')
    await page.getByRole('button', { name: 'Pin it' }).click()

    const notice = await page.getByText('outside is pinned, but no machine has it yet').textContent()
    expect(notice).toMatch(/Routing is off.*pinset config ipfs.routing default/u)
    await peer.client('alice').unpin(cid)
  })

  it('lets a search through all names take any time', async () => {
    // The page reads the domains after each event.
    const nextEvent = (): Promise<unknown> => page.waitForResponse(/\/domains/u)
    await page.clock.install()
    await Promise.all([nextEvent(), open('alice')])
    const asked = Promise.withResolvers<Route>()
    await page.route(/search=needle/u, asked.resolve)
    await page.getByRole('searchbox').fill('needle')
    const route = await asked.promise

    // Shorter steps let the stream of events stay open.
    for (const name of ['needle-1', 'needle-2', 'needle-3']) {
      await Promise.all([nextEvent(), add(name, name)])
      await page.clock.runFor(12_000)
    }

    // Later searches get no response, so only the first search can bring this row.
    await route.continue()
    await expect.poll(() => checkbox('needle-3').isVisible(), WAIT).toBe(true)
  })

  it('makes all versions of a name private, and the later ones', async () => {
    const cids = [await add('blog', 'one', 'visibility=public'), await add('blog', 'two')]
    await peer.admin.publish('blog', { domain: 'blog.localhost', owner: 'alice' })
    for (const cid of cids) expect(await visit(cid)).toBe(200)

    await open('alice', '#name=blog&owner=alice')
    await button('Make private').waitFor()
    await checkLooks()
    await button('Make private').click()
    await shows('Visitors of blog.localhost')
    await submit()
    await shows('blog is private')

    for (const cid of [...cids, await add('blog', 'three')]) expect(await visit(cid)).toBe(404)
  })

  it('says which selected names stay public through other pins', async () => {
    for (const name of ['twin-a', 'twin-b']) await add(name, 'twin', 'visibility=public')
    for (const name of ['flyer', 'poster']) await add(name, 'party', 'visibility=public')
    await add('song', 'la', 'visibility=public')
    await peer.add('bob', 'name=of-bob&visibility=public', { text: 'la' })

    await open('alice')
    for (const name of ['twin-a', 'twin-b', 'flyer', 'song']) await checkbox(name).check()
    await checkLooks()
    await button('Make private').click()
    await submit()

    await shows('2 of 4 had a problem')
    await shows('flyer@1 is still public. The public pin poster@1 has the same content')
    await shows('song@1 is still public. A public pin of another owner')
    expect(await peer.admin.visibility('twin-a')).toMatchObject({ visibility: 'private' })
    await checkLooks()
  })

  it('renames with only the keyboard, but not to a name in use', async () => {
    await open('root', '#name=blog&owner=alice')
    await button('Rename').press('Enter')
    await page.locator('input:focus').pressSequentially('song\n')
    await shows('exists already')
    await page.locator('input:focus').fill('journal & <more>')
    await page.keyboard.press('Enter')

    await page.getByRole('heading', { level: 1, name: 'journal & <more>' }).waitFor()
    await shows('blog.localhost')
    expect(await versionsOf('journal & <more>')).toHaveLength(3)
    expect(await versionsOf('blog')).toEqual([])
  })

  it('changes the copies of all versions, and says if another pin keeps more', async () => {
    for (const text of ['january', 'february']) await add('bills', text)
    await open('alice', '#name=bills&owner=alice')
    await button('Change copies').click()
    await page.locator('select:focus').selectOption('1 machine')
    await shows('a broken disk loses these files')
    await checkLooks()
    await submit()
    await shows('bills will be kept on 1 machine')

    await add('bills', 'march')
    expect((await versionsOf('bills')).map(({ allocations }) => allocations.length)).toEqual([1, 1, 1])

    await link('All files').click()
    for (const name of ['bills', 'flyer']) await checkbox(name).check()
    await button('Copies').click()
    await page.getByRole('combobox').selectOption('2 machines')
    await submit()
    await shows('1 of 2 had a problem')
    await shows('another pin keeps the content of flyer@1 on all machines')
  })

  it('goes on after a failed removal, and keeps a version that the person has not seen', async () => {
    await open('alice')
    for (const name of ['bills', 'flyer', 'song']) await checkbox(name).check()
    await button('Remove').click()
    await button('Remove 5 versions').waitFor()

    await add('song', 'not seen')
    const [newest] = await versionsOf('bills')
    override(peer.cluster, 'rmRequest', (real) => async (id, options) => {
      if (id === newest?.id) throw new CommitOutcomeUnknownError('the outcome is unknown')
      return await real(id, options)
    })
    await submit()

    await shows('2 of 3 had a problem')
    await shows(/Done for 2 of 3 versions.*unknown/u)
    await shows('Only the older versions were removed')
    expect(await versionsOf('flyer')).toEqual([])
    expect(await versionsOf('song')).toMatchObject([{ version: 2 }])
  })

  it('selects with the keyboard, forgets hidden rows, and stops a removal', async () => {
    await open('alice')
    await checkbox('poster').check()
    await page.getByRole('searchbox').fill('twin')
    await link('poster').waitFor({ state: 'detached' })
    await checkbox('twin-b').press('Space')
    for (const key of ['End', 'Space']) await page.keyboard.press(key)
    await page.getByRole('searchbox').clear()
    expect(await checkbox('poster').isChecked()).toBe(false)
    await shows('2 selected')

    const calls = hang(peer.cluster, 'rmRequest')
    await button('Remove').press('Enter')
    await submit()
    await until(() => calls.length > 0)
    await button('Stop').click()
    await shows('Stopped')
    expect(calls).toHaveLength(1)
  })

  it('removes only the found version after a search for a CID', async () => {
    const cid = await add('plan', 'first plan')
    await add('plan', 'second plan')
    await open('alice')
    await checkbox('poster').waitFor()
    await page.getByRole('searchbox').fill(cid)
    await checkbox('poster').waitFor({ state: 'detached' })
    await checkbox('plan').check()
    await button('Remove').click()
    await submit()

    await shows('was removed')
    expect(await versionsOf('plan')).toMatchObject([{ version: 2 }])
  })

  it.each(['reader', 'ci'] as const)('offers no change to the user %s', async (user) => {
    const changes = page.getByRole('button', { name: /remove|rename|private|copies|bring/iu })
    await open(user)

    for (const [hash, text] of [
      ['#', 'poster'],
      ['#name=poster&owner=alice', 'Copy CID'],
      ['#removed', 'flyer@1'],
      ['#machines', 'Connections'],
    ] as const) {
      await page.goto(`${peer.urls.api}/${hash}`)
      await shows(text)
      expect(await changes.or(page.getByRole('checkbox')).count()).toBe(0)
    }
  })

  it('brings removed versions back, privately', async () => {
    await open('alice', '#name=poster&owner=alice')
    await button('Remove from all machines').click()
    await link('Recently removed').click()
    for (const name of ['poster@1', 'bills@1', 'bills@2']) await checkbox(name).check()
    await checkLooks()
    await button('Bring back').click()
    await submit()
    await shows('3 items are back')

    expect(await versionsOf('bills')).toMatchObject([{ version: 3 }, { version: 2 }, { version: 1 }])
    expect(await versionsOf('poster')).toMatchObject([{ visibility: 'private' }])
    await link('All files').click()
    await link('poster').waitFor()
  })

  it('brings a version into a public name only if the person makes it public', async () => {
    for (const text of ['one', 'two', 'three']) await add('menu', `menu ${text}`, 'visibility=public')
    for (const { id } of (await versionsOf('menu')).slice(1)) await peer.admin.rmRequest(id)
    await open('root', '#removed')
    await button('Bring back menu@1').click()
    await submit()
    await shows(/menu is public.*Bring it back alone, under another name/u)
    await checkLooks()
    await page.getByLabel('Make it public').check()
    await submit()
    await shows('menu@1 is back')

    await button('Bring back menu@2').click()
    await page.getByLabel('Another name').fill('old menu')
    await submit()
    await shows('menu@2 is back')
    expect(await versionsOf('old menu')).toMatchObject([{ owner: 'alice', visibility: 'private' }])
  })

  it('tells removed versions without a number apart', async () => {
    const cids = [await add('draft', 'first draft'), await add('draft', 'second draft')]
    await peer.must(['state', 'import', `${await peer.writeFiles({ list: cids.join('\n') })}/list`, '--name', 'moved'])
    for (const { id } of await versionsOf('moved')) await peer.admin.rmRequest(id)

    await open('root', '#removed')
    for (const cid of cids) await button(`Bring back moved (${cid.slice(0, 6)}…${cid.slice(-6)})`).waitFor()
    expect(await page.getByRole('button', { name: /^Bring back moved /u }).count()).toBe(cids.length)
    await checkLooks()
  })

  it('shows how full each disk is, and why a machine does not advance', async () => {
    await peer.add('alice', 'name=kept', randomFiles(1, 1e6))
    await peer.add('root', 'no-pin=true', randomFiles(1, 1e6))
    override(peer.cluster, 'clusterStatus', (real) => () => {
      const status = real()
      const changes: Record<string, Partial<MemberStatus>> = {
        p1: { obstacle: { kind: 'disk' } },
        p2: { obstacle: { kind: 'behind' }, matchIndex: status.commitIndex - 7 },
      }
      return { ...status, members: status.members.map((member) => ({ ...member, ...changes[member.name] })) }
    })

    await open('root', '#machines')
    expect(await page.locator('.machine').first().innerText()).toContain('p1 waits for its disk; check that disk')
    await shows('Catching up, 7 changes behind')
    await shows(/^\d+ % full: [\d.]+ MB pinned, .* reclaimable, [\d.]+ MB free$/u)
    await checkLooks()
  })

  it('names the missing files of a sharded pin, and removes a lost machine only after a warning', async () => {
    const folder = await peer.writeFiles(randomFiles(12, 1e6))
    const root = (await peer.must(['add', '-Q', '--name', 'data', '--replication', '1', '--wait', folder])).trim()
    const holders = new Set((await findShards(peer, root)).flatMap((shard) => allocationsOf(shard)))
    const at = pool.peers.findLastIndex(({ peerId }) => holders.has(peerId))
    await pool.peers[at]?.shutDown()
    await until(() => members().some(({ reachable }) => !reachable))

    await open('root')
    await shows('sharded')
    expect(await page.locator('.row-link').count()).toBe((await Array.fromAsync(peer.admin.names())).length)
    await link('data').click()
    const { shards } = await peer.admin.status(root, { missingPaths: true })
    const paths = page.getByRole('list', { name: 'Missing, wholly or in part' }).getByRole('listitem')
    await paths.first().waitFor()
    await expect.poll(() => paths.allInnerTexts(), WAIT).toEqual(shards?.missingPaths)
    await checkLooks()

    await page.getByRole('link', { name: 'Machines' }).click()
    await button(`Remove p${at}`).click()
    await submit()
    await shows(/may have the only copy of .*data.*copy the content\.$/u)
    await page.locator('input:focus').pressSequentially('yes\n')
    await shows(`Type p${at} to confirm`)
    await checkLooks()
    expect(members()).toHaveLength(3)

    await page.getByLabel('To confirm').fill(`p${at}`)
    await submit()
    await shows(`p${at} was removed`)
    expect(members()).toHaveLength(2)
    await shows('Some pins have no reachable copy')
  })

  it('removes a running machine only when another one has its content', async () => {
    const { name, peerId } = members().find((member) => member.peerId !== peer.peerId) as MemberStatus
    for (const { id } of await Array.fromAsync(peer.admin.requests())) await peer.admin.rmRequest(id)
    const other = pool.peers.find((each) => each.peerId === peerId) as InProcessPeer
    const query = `name=thesis&replication=1&user-allocations=${peerId}`
    await other.untilPinned((await other.add('root', query, { text: 'the only copy' }))[''])
    const twice = await add('twice', 'twice', 'replication=2')

    await open('root', '#machines')
    await button('Remove p0').click()
    await shows('p0 serves this page')
    await button('Done').click()

    await button(`Remove ${name}`).click()
    await submit()
    await shows(`${name} is still needed`)
    expect(await button('Remove it anyway').count()).toBe(0)
    await button('Done').click()

    await peer.admin.unpin(twice)
    await button(`Remove ${name}`).click()
    await submit()
    await shows(`${name} was removed`)
    await other.shutDown()
    expect(await peer.must(['cat', 'thesis/text'])).toBe('the only copy')
  })
})

/** Adds a version for alice, and returns its CID when it is complete. */
async function add(name: string, text: string, query = ''): Promise<string> {
  const { '': cid } = await peer.add('alice', `name=${name}&${query}`, { text })
  await peer.untilPinned(cid)
  return cid
}

async function visit(cid: string): Promise<number> {
  return (await peer.visit(`/ipfs/${cid}/text`)).status
}

async function open(user: UserName, hash = ''): Promise<void> {
  await page.goto(`${peer.urls.api}/${hash}`)
  await page.getByLabel('Token').fill(peer.tokens[user])
  await button('Sign in').click()
  await button(`Sign out ${user}`).waitFor()
}

/** The view is accessible, and fits on a phone. */
async function checkLooks(): Promise<void> {
  await page.setViewportSize(PHONE)
  await expectAccessible(page)
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width)
  await page.setViewportSize(DESKTOP)
}
