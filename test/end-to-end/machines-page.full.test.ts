/**
 * Machines, invitations and users on the web page, in a browser, with real peers. Each test continues with the cluster
 * that the one before has left.
 *
 * The browser reaches the peer through a real nginx with the configuration of the guide: below a path, with a token,
 * and without a secure context.
 */
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import type { Browser, Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { complaintsOf, expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { startNginx } from '../support/processes/nginx.ts'
import {
  bytesOf,
  cidOf,
  pinset,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'
import { hasTools } from '../support/tools.ts'

const GUIDE = join(import.meta.dirname, '..', '..', 'docs', 'guide', 'access.md')
const PAGE_URL = 'http://pins.test/pinset/'
const WAIT = { timeout: 30_000 }

const resources = new AsyncDisposableStack()
let cluster: SpawnedCluster
let peer: SpawnedPeer
let browser: Browser
let adminToken: string
let page: Page
/** Errors in scripts, what the browser has refused, and requests outside of the path. */
let complaints: string[]

const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
const heading = (name: string): Locator => page.getByRole('heading', { name })
const tabs = (): Locator => page.getByRole('navigation', { name: 'Views' })
/** Its name ends with the number of failed machines, if there are any. */
const machinesTab = (): Locator => tabs().getByRole('link', { name: /^Machines/u })
const machines = (): Locator => page.getByRole('region', { name: 'Machines' }).locator('.machine')
const pills = (): Locator => page.getByRole('list', { name: 'Machines' }).getByRole('link')

describe.skipIf(!hasBrowser || !hasTools('nginx'))('machines and users on the web page', () => {
  beforeAll(async () => {
    cluster = resources.use(await SpawnedCluster.of(1))
    peer = cluster.peer(1)
    adminToken = (await peer.must('users', 'add', 'root', '--scope', 'admin')).trim()
    browser = await launchBrowser(`--host-resolver-rules=MAP pins.test 127.0.0.1:${await startProxy()}`)
    resources.defer(() => browser.close())
  })
  afterAll(() => resources.disposeAsync())
  beforeEach(async () => {
    page = await (await browser.newContext({ viewport: { width: 1280, height: 720 } })).newPage()
    complaints = complaintsOf(page)
    page.on('request', (request) => `${request.url()}/`.startsWith(PAGE_URL) || complaints.push(request.url()))
    await page.goto(PAGE_URL)
    await signIn(adminToken)
  })
  afterEach(async () => {
    await page.context().close()
    expect(complaints).toEqual([])
  })

  it('uploads, follows events and signs links below a path, also without the last slash', async () => {
    await page.goto(PAGE_URL.slice(0, -1))
    await heading('This machine is ready').waitFor()
    expect(page.url()).toBe(PAGE_URL)
    // The default limit of nginx is 1 MB.
    const film = { name: 'film', mimeType: 'video/mp4', buffer: Buffer.from(bytesOf('film', 2_000_000)) }
    const cat = { name: 'cat.txt', mimeType: 'text/plain', buffer: Buffer.from('miaow') }
    await page.getByLabel('Files to add').setInputFiles([film, cat])
    await link('film').waitFor()
    await peer.must('add', 'LICENSE-MIT')
    await link('LICENSE-MIT').waitFor()

    await link('cat.txt').click()
    await page.getByText('miaow').waitFor()
    const signed = page.locator(`a[href^="${PAGE_URL}signed/"]:not([href*="download"])`).first()
    const stranger = await browser.newPage()
    await stranger.goto((await signed.getAttribute('href')) ?? '')
    await stranger.getByText('miaow').waitFor()
    await stranger.close()
    await link('Pinset').click()
    await link('film').waitFor()
  })

  it('invites a machine with a command that joins a peer, using only the keyboard', async () => {
    await machinesTab().press('Enter')
    expect(await page.getByRole('img').count(), 'one machine has no connections').toBe(0)
    await button('Invite a machine').press('Enter')
    await page.locator('input:focus').fill('peer-1')
    await page.keyboard.press('Enter')
    await page.getByRole('alert').getByText('has a machine with the name peer-1').waitFor()
    await expectAccessible(page)
    await page.locator('input:focus').fill('peer-2')
    await page.keyboard.press('Enter')

    const command = await copyAndPaste('Copy the command')
    await expectAccessible(page)
    expect(command).toMatch(/^pinset up --name peer-2 [\w-]+$/u)
    await cluster.add(command.split(' ').slice(2).toSpliced(2, 0, '--join'))
    await heading('peer-2 has joined').waitFor()
    await page.keyboard.press('Escape')
    await expect.poll(() => page.locator(':focus').innerText(), WAIT).toContain('Invite a machine')
    await page.getByText('All connections are direct').waitFor()
    await page.getByRole('list', { name: 'Open invitations' }).waitFor({ state: 'detached' })
  })

  it('lists and revokes an invitation', async () => {
    await machinesTab().click()
    await button('Invite a machine').click()
    await page.getByLabel('Name of the new machine').fill('laptop')
    await page.getByLabel('The invitation works once').selectOption('a week')
    await page.getByLabel('It may be off for weeks').check()
    await button('Create the invitation').click()
    await button('Done').click()
    const open = JSON.parse(await peer.must('invitations', '--json')) as { expire_at: string }
    expect(open).toMatchObject({ name: 'laptop', may_be_away: true })
    expect(Math.round((new Date(open.expire_at).getTime() - Date.now()) / 86_400_000)).toBe(7)

    await button('Revoke the invitation for laptop').click()
    await page.getByRole('list', { name: 'Open invitations' }).waitFor({ state: 'detached' })
    expect(await peer.must('invitations')).toBe('')
  })

  it('adds a user whose token works until the user is removed, and hides the administration from this user', async () => {
    await link('Users').click()
    await button('Add a user').click()
    await page.getByLabel('Name of the person').fill('anna')
    await page.getByLabel('Quota').fill('lots')
    await button('Add the user').click()
    await page.getByRole('alert').getByText('Write the quota like').waitFor()
    await expectAccessible(page)
    await page.getByLabel('Quota').fill('10 GB')
    await button('Add the user').click()
    const token = await copyAndPaste('Copy the token')
    await expectAccessible(page)
    await button('Done').click()
    await page.getByText('0 pins and 0 B of 10.0 GB').waitFor()
    const me = () => pinset(['users', 'me', '--api', peer.runFile.api], { env: { PINSET_TOKEN: token } })
    expect((await me()).stdout).toMatch(/^anna may see, add and remove their own pins\..* of 10\.0 GB/u)

    await button('Sign out root').click()
    await signIn(token)
    await heading('Add the first file').waitFor()
    expect(page.url()).toContain('#users')
    expect(await tabs().innerText()).toMatch(/^Files\nMachines(?:\s+\d+\s+failed)?$/u)
    await machinesTab().click()
    await machines().nth(1).waitFor()
    expect(await button('Invite a machine').count()).toBe(0)
    const invitation = { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: '{}' }
    expect((await peer.fetch('/invitations', invitation)).status).toBe(403)

    await button('Sign out anna').click()
    await signIn(adminToken)
    await link('Users').click()
    await button('Remove anna').click()
    await expectAccessible(page)
    await button('Remove the user').click()
    await heading('anna').first().waitFor({ state: 'detached' })
    expect((await me()).stderr).toContain('not valid')
  })

  it('asks for a name only with a password', async () => {
    await pinset(['users', 'add', 'bob', '--password-stdin', '--data', peer.directory], { input: 'größer als 3' })
    await button('Sign out root').click()
    await page.getByLabel('Token').fill('not a token: €')
    expect(await page.getByRole('dialog').getByLabel('Name').count()).toBe(0)
    await button('Sign in').click()
    await page.getByText('This token is wrong').waitFor()
    await button('I have a password').click()
    await page.getByLabel('Name', { exact: true }).fill('bob')
    await page.getByLabel('Password').fill('größer als 3')
    await expectAccessible(page)
    await button('Sign in').click()
    await button('Sign out bob').waitFor()
    expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain('als 3')
  })

  it('shows a failed machine first, with its missing connections, until it is back', async () => {
    const last = await cluster.add()
    await cluster.allVoters(3)
    await machinesTab().click()
    await expect.poll(() => page.locator('.graph .edge-direct').count(), WAIT).toBe(3)
    await last.kill()
    const failed = /^peer-3\s+No answer.*can remove it here/su
    await expect.poll(() => machines().first().innerText(), WAIT).toMatch(failed)
    await expect.poll(() => page.locator('.graph .edge-down').count(), WAIT).toBe(2)
    await page.getByText('The connection between peer-1 and peer-3 is down').waitFor()
    await machines().getByText('peer-1 must stay: the other voters').waitFor()
    await page.setViewportSize({ width: 360, height: 640 })
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme })
      await expectAccessible(page)
    }
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)

    await link('Files').click()
    await expect.poll(() => pills().first().innerText(), WAIT).toMatch(/^peer-3\s+No answer/u)
    await last.start()
    await pills().first().getByText('peer-1').waitFor()
  })

  it.each([20, 64])('leaves the files on the screen with %i machines, a third of which have failed', async (count) => {
    // So many processes are too slow for a test. The real response gets more members instead.
    const status = await peer.cluster()
    const added = Array.from({ length: count - status.members.length }, (_, at) => ({
      ...status.members[0],
      peerId: peerIdOf(at),
      name: `storage-in-the-warehouse-${at}`,
      suffrage: 'learner',
      wanted: 'learner',
      reachable: at % 3 !== 0,
    }))
    await page.route('**/cluster', (route) =>
      route.fulfill({ json: { ...status, members: [...status.members, ...added] } }),
    )
    await page.reload()
    await pills().getByText('more machines have problems').waitFor()
    expect((await link('LICENSE-MIT').boundingBox())?.y).toBeLessThan(500)
    await pills().first().click()
    await machines()
      .nth(count - 1)
      .waitFor()
    const frame = await page.locator('.graph').boundingBox()
    for (const name of await page.locator('.graph text').all()) {
      expect(contains(frame, await name.boundingBox())).toBe(true)
    }
    await expectAccessible(page)
  })

  it('adds a peer by its multiaddr, and shows its place in Raft', async () => {
    const added = await cluster.add(['--secret', join(peer.directory, 'cluster.key')])
    const { addresses, api, peerId } = added.runFile
    const address = addresses[0]?.replace(`/p2p/${peerId}`, '') ?? ''
    await machinesTab().click()
    await button('Add by address').click()

    await page.getByLabel('Multiaddr').fill(`/ip4/127.0.0.1/tcp/${new URL(api).port}`)
    await button('Add the machine').click()
    await page.getByRole('alert').getByText('the port of an HTTP API').waitFor()
    await expectAccessible(page)
    await page.getByLabel('Multiaddr').fill(address)
    await button('Add the machine').click()
    await page.getByText(`${added.name} is a member now`).waitFor()

    const cells = page.getByRole('row', { name: added.name }).getByRole('cell')
    await until('the table has the values of the new peer', async () => {
      const { role, term, commitIndex } = await added.cluster()
      const snapshot: unknown = expect.stringMatching(/^[1-9]\d*$/u)
      expect(await cells.allTextContents()).toEqual([role, `${term}`, `${commitIndex}`, '0', snapshot, address, peerId])
      return true
    })
    await expectAccessible(page)
  })

  it('shows the IPNS name of the list with the command for volunteers', async () => {
    const command = /pinset follow .*/u.exec(await peer.must('publish', '--pinset'))?.[0]
    await machinesTab().click()
    expect(await page.getByRole('region', { name: 'IPNS names' }).getByRole('textbox').inputValue()).toBe(command)
    await expectAccessible(page)
  })
})

/** @returns the TCP port at which nginx is reachable. */
async function startProxy(): Promise<number> {
  const [location = ''] = /^location \/pinset\/ \{.*?^\}/msu.exec(readFileSync(GUIDE, 'utf8')) ?? []
  const server = location.replace('http://127.0.0.1:9094', peer.runFile.api)
  const nginx = resources.use(await startNginx(join(cluster.directory, 'nginx'), server))
  const bridge = createServer((socket) => pipeline(socket, connect(nginx.socket), socket, () => {}))
  await once(resources.use(bridge).listen(0, '127.0.0.1'), 'listening')
  return (bridge.address() as AddressInfo).port
}

async function signIn(token: string): Promise<void> {
  await page.getByLabel('Token', { exact: true }).fill(token)
  await button('Sign in').click()
  await page.getByText('Connected to peer-1').waitFor()
}

/**
 * Presses a button that has the focus.
 *
 * @returns what another tab then finds in the clipboard.
 */
async function copyAndPaste(name: string): Promise<string> {
  expect(await page.evaluate('isSecureContext')).toBe(false)
  await button(name).and(page.locator(':focus')).press('Enter')
  await page.getByText('is copied').waitFor()
  const other = await page.context().newPage()
  await other.setContent('<textarea></textarea>')
  await other.locator('textarea').press('ControlOrMeta+V')
  const pasted = await other.locator('textarea').inputValue()
  await other.close()
  return pasted
}

/** A peer id may also be the hash of a key. */
function peerIdOf(number: number): string {
  return base58btc.baseEncode(CID.parse(cidOf(String(number))).multihash.bytes)
}

type Box = Awaited<ReturnType<Locator['boundingBox']>>

function contains(outer: Box, inner: Box): boolean {
  if (outer === null || inner === null) return false
  const [left, top] = [inner.x - outer.x, inner.y - outer.y]
  return left >= 0 && top >= 0 && left + inner.width <= outer.width && top + inner.height <= outer.height
}
