/** The command and the page count the disks that have a pin, not the peers. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { expectAccessible, hasBrowser, launchBrowser } from '../support/processes/browser.ts'
import { cidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

/** @returns the notes of `pinset add`. */
async function add(cluster: SpawnedCluster, peer: SpawnedPeer, name: string): Promise<string> {
  writeFileSync(join(cluster.directory, name), name)
  const { code, stderr } = await peer.cli('add', join(cluster.directory, name))
  expect(code, stderr).toBe(0)
  return stderr
}

async function onPage(peer: SpawnedPeer, look: (page: Page) => Promise<void>): Promise<void> {
  if (!hasBrowser) return
  await using browser = await launchBrowser()
  const page = await browser.newPage()
  await page.goto(peer.runFile.api)
  await look(page)
  await expectAccessible(page)
}

describe.skipIf(!hasKubo)('two peers on one Kubo', () => {
  it('have one copy together, and everything warns about it', async () => {
    await using kubo = await TestKubo.start()
    await using cluster = new SpawnedCluster()
    const first = await cluster.add(['--ipfs', kubo.socket])
    await cluster.add(['--join', (await first.must('invite')).trim(), '--ipfs', kubo.socket])
    await cluster.allVoters(2)
    const notes = await add(cluster, first, 'song')
    await first.must('status', '--wait')

    const warning = 'peer-1 and peer-2 use the same IPFS node'
    expect(await first.must('status')).toMatch(new RegExp(`^song\\t\\w+\\t1 of 1\\t${warning}`, 'mu'))
    expect(notes).toContain(`song has only one reachable copy, because ${warning}`)
    await until('the cluster warns', async () => (await first.must('cluster', 'status')).includes(warning))
    expect(await (await first.fetch('/health/alerts')).text()).toContain(warning)
    await onPage(first, async (page) => {
      await page.getByRole('heading', { level: 1, name: warning }).waitFor()
      await page.getByRole('row').filter({ hasText: 'song' }).getByText('1 of 1').waitFor()
    })
  })
})

describe('a NAS with a laptop that is away', () => {
  it('counts only the copy of the NAS, also after a restart, and reports no loss', async () => {
    await using cluster = new SpawnedCluster()
    const nas = await cluster.add()
    const laptop = await cluster.add(['--join', (await nas.must('invite', '--may-be-away')).trim()])
    await until('the laptop has joined', async () => (await laptop.cli('status', '--wait')).code === 0)
    await nas.must('pin', 'add', cidOf('nobody has this'), '--name', 'lost', '--no-status')
    expect(await add(cluster, laptop, 'documents')).not.toContain('only one reachable copy')
    await laptop.stop()
    expect(await add(cluster, nas, 'pictures')).toContain(
      'pictures has only one reachable copy, because peer-2 is away',
    )
    await nas.stop()
    await nas.start()

    await until('the copies are known', async () => /^pictures\t\w+\t1 of 1/mu.test(await nas.must('status')))
    const { stdout, stderr } = await nas.cli('status')
    expect(stdout).toMatch(/^documents\t\w+\t1 of 1\treachable only on peer-1$/mu)
    expect(stdout).toMatch(/^pictures\t\w+\t1 of 1\treachable only on peer-1$/mu)
    expect(stderr).toContain('2 pins have only one reachable copy')
    await nas.must('rm', 'lost')
    await onPage(nas, async (page) => {
      await page.getByRole('heading', { level: 1, name: '2 pins are reachable only on peer-1' }).waitFor()
      await page.getByRole('row').filter({ hasText: 'pictures' }).getByText('reachable only on peer-1').waitFor()
      await page.getByRole('link', { name: 'documents', exact: true }).click()
      await page.getByText('This machine does not answer').waitFor()
    })
  })
})
