/** Installs the package on a fresh Debian, and types the page "Your first cluster" on three such machines. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { type TestPeer, until } from '../end-to-end/harness.ts'
import { blocksOf, Machines } from '../end-to-end/pages.ts'
import { canMakeMachines, MachineCluster } from '../machines/machines.ts'
import { canMakeImage, Image, pack, RunningMachine } from './image.ts'

/** The machines of the guide, each with the files of the image. */
class FreshMachines extends Machines {
  readonly #network: MachineCluster

  constructor(image: Image) {
    super()
    this.#network = new MachineCluster(image.root)
  }

  override directoryOf(name: string): string {
    return this.#network.directoryOf(name)
  }

  protected override makeHome(name: string): string {
    this.#network.addMachine(name)
    return this.directoryOf(name)
  }

  protected override createPeer(name: string): TestPeer {
    const peer = this.#network.peers.find((peer) => peer.name === name)
    if (peer === undefined) throw new Error(`there is no machine ${name}`)
    return peer
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#network[Symbol.asyncDispose]()
    await super[Symbol.asyncDispose]()
  }
}

describe.skipIf(!canMakeImage() || !canMakeMachines())('on a fresh machine', () => {
  let directory: string
  let image: Image

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'pinset-installation-'))
    image = new Image(join(directory, 'image'))
  })
  afterAll(() => rmSync(directory, { recursive: true, force: true }))

  it('npm installs a small program that needs no other file', () => {
    const command = blocksOf('docs/guide/install.md').find(({ text }) => text.includes('npm install'))?.text ?? ''
    expect(image.install(pack(directory), command)).not.toContain('warn')

    expect(image.run('pinset --version')).toMatch(/^\d+\.\d+\.\d+\n$/)
    const installed = image.run(
      'cd /usr/local/lib/node_modules/pinset; ls LICENSE-MIT bundle/LICENSES.md; ls node_modules; du -sm .',
    )
    expect(image.run('cat /usr/local/lib/node_modules/pinset/bundle/LICENSES.md')).toContain('## boxo ')
    expect(installed.split('\n').length).toBeLessThan(30)
    expect(Number(/^(\d+)\t\.$/mu.exec(installed)?.[1])).toBeLessThan(30)
  })

  it('a program can import the peer', () => {
    writeFileSync(
      join(image.root, 'root/embed.mjs'),
      `import { initPeer, NotFoundError, startPeer } from '/usr/local/lib/node_modules/pinset/bundle/peer.js'
      console.log(typeof initPeer, typeof startPeer, new NotFoundError('x').name)`,
    )
    expect(image.run('node /root/embed.mjs')).toBe('function function NotFoundError\n')
  })

  it('the page "Your first cluster" leads to a cluster of three machines', async () => {
    await using machines = new FreshMachines(image)
    for (const name of ['nas', 'office', 'attic']) machines.machine(name)
    const blocks = blocksOf('docs/guide/first-cluster.md').filter(({ language }) =>
      ['sh', 'console'].includes(language),
    )
    for (const block of blocks) {
      if (block.section === '4. Look at it') await machines.allVoters(3)
      await machines.type(block)
    }
    expect(blocks.length).toBeGreaterThan(5)
  })

  it('systemd starts the peer, starts it again after a crash, and sets the clock', async ({ skip }) => {
    await using machine = await RunningMachine.boot(image)
    if (machine === undefined) return skip()
    machine.type('pinset init')
    machine.type(commandsOf('docs/guide/install.md', 'Start Pinset together with the machine'))
    machine.type('echo sun > photo; pinset add photo --wait')
    machine.run('systemctl kill --signal KILL pinset')
    const state = (): string => machine.run('systemctl show --property ActiveState,NRestarts pinset')
    await until('the peer runs again', async () => state() === 'NRestarts=1\nActiveState=active\n')

    expect(machine.type('pinset status')).toMatch(/^photo\t\w+\t1 of 1/u)
    machine.run('systemctl stop pinset; journalctl --sync')
    expect(machine.run('systemctl show --property Result pinset')).toBe('Result=success\n')
    expect(machine.type('journalctl --quiet --unit pinset')).toContain('INFO: Stopping ')

    machine.run('timedatectl set-ntp false')
    machine.type(commandsOf('docs/guide/troubleshooting.md', 'A clock is wrong'))
    expect(machine.run('systemctl is-enabled systemd-timesyncd')).toBe('enabled\n')
  })
})

function commandsOf(page: string, section: string): string {
  const blocks = blocksOf(page).filter((block) => block.section === section)
  expect(blocks).not.toEqual([])
  return blocks.map(({ text }) => text).join('\n')
}
