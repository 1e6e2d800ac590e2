import { NoLeaderError } from '@pinset/interface'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { isWindows } from '../../../test/tools.ts'
import { startApi } from '../../api/test/api-fixture.ts'
import { PEERS } from '../../api/test/fake-cluster.ts'
import { against } from './cli-fixture.ts'

const [self, other] = PEERS

describe.skipIf(isWindows)('pinset lead', () => {
  let directory: string
  let journal: string
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'pinset-lead-'))
    journal = join(directory, 'journal')
    writeFileSync(journal, '')
  })
  afterEach(() => rmSync(directory, { recursive: true, force: true }))

  const written = (text: string): Promise<void> =>
    vi.waitFor(() => expect(readFileSync(journal, 'utf8')).toBe(text), { timeout: 10_000, interval: 10 })
  /**
   * Writes to the journal when it begins and ends. The shell starts another program, which has to end, too.
   * That program writes the first line, because a child of the shell loses SIGTERM between fork and exec.
   */
  const service = (): readonly string[] => [
    'sh',
    '-c',
    `trap 'echo ends >> ${journal}; exit 0' TERM; sh -c 'echo "begins $PINSET_TERM" >> ${journal}; exec sleep 1000' & wait`,
  ]

  it('ends with the exit code of a command that ends by itself', async () => {
    await using fixture = await startApi()
    const pinset = against(fixture)
    expect(await pinset(['lead', '--', 'true'])).toEqual({ code: 0, stdout: '', stderr: '' })
    expect(await pinset(['lead', '--', 'sh', '-c', 'exit 7'])).toMatchObject({
      code: 7,
      stderr: 'pinset: sh has ended with exit code 7\n',
    })
    expect(await pinset(['lead', '--', 'sh', '-c', 'kill -9 $$'])).toMatchObject({ code: 137 })
    expect(await pinset(['lead', '--', 'no-such-program'])).toMatchObject({
      code: 127,
      stderr: 'pinset: there is no program no-such-program; check its name\n',
    })
  })

  it('ends the command when another peer leads, starts it again later, and ends it after Ctrl-C', async () => {
    await using fixture = await startApi()
    const { cluster } = fixture
    const interrupt = new AbortController()
    const ran = against(fixture)(['lead', '--', ...service()], { interrupt: interrupt.signal })
    const { term } = cluster.clusterStatus()
    await written(`begins ${term}\n`)
    cluster.happen({ kind: 'leader', leader: other, term: term + 1 })
    await written(`begins ${term}\nends\n`)
    cluster.happen({ kind: 'leader', leader: self, term: term + 2 })
    await written(`begins ${term}\nends\nbegins ${term + 2}\n`)
    interrupt.abort('SIGINT')
    const { code, stderr } = await ran
    expect(code).toBe(0)
    expect(stderr).toContain('another peer leads; ')
    await written(`begins ${term}\nends\nbegins ${term + 2}\nends\n`)
  })

  it('does not start the command while a majority does not confirm what the peer knows', async () => {
    await using fixture = await startApi()
    const { failures } = fixture.cluster
    failures.set('state', new NoLeaderError('no quorum'))
    const interrupt = new AbortController()
    const onNote = (text: string): void => {
      if (text.includes('no quorum')) failures.clear()
      appendFileSync(journal, 'waits\n')
    }
    const ran = against(fixture)(['lead', '--', ...service()], { interrupt: interrupt.signal, onNote })
    const { term } = fixture.cluster.clusterStatus()
    await written(`waits\nbegins ${term}\n`)
    interrupt.abort('SIGINT')
    expect(await ran).toMatchObject({ code: 0 })
  })

  it('kills a command that does not end, and with --no-wait does nothing where another peer leads', async () => {
    await using fixture = await startApi()
    const { cluster } = fixture
    const stubborn = ['sh', '-c', `trap '' TERM; echo begins >> ${journal}; while :; do sleep 0.01; done`]
    const interrupt = new AbortController()
    const ran = against(fixture)(['lead', '--kill-after', '0.1s', '--', ...stubborn], { interrupt: interrupt.signal })
    await written('begins\n')
    interrupt.abort('SIGTERM')
    expect(await ran).toMatchObject({ code: 0 })

    cluster.clusterStatusChanges = { leader: other }
    expect(await against(fixture)(['lead', '--no-wait', '--', ...stubborn])).toEqual({
      code: 0,
      stdout: '',
      stderr: '',
    })
    await written('begins\n')
  })
})
