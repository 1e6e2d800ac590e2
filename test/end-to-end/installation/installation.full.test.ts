/** Installs the package on a fresh Debian, and types the page "Your first cluster" on three such machines. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { blocksOf, findInvitation } from '../../support/processes/pages.ts'
import { until } from '../../support/processes/spawned-cluster.ts'
import { canMakeMachines, MachineCluster } from '../machines/machines.ts'
import { canMakeImage, Image, pack, RunningMachine } from './image.ts'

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

  describe('with systemd', () => {
    const stack = new AsyncDisposableStack()
    const machines = new Map<string, RunningMachine>()
    const on = (name: string): RunningMachine => machines.get(name) as RunningMachine
    const state = (name: string, property: string): string =>
      on(name).run(`systemctl show --value --property ${property} pinset-${name}`).trim()
    const unitFiles = (name: string): string => on(name).run('find /etc/systemd /home -name "pinset*.service"')
    const allReady = (): Promise<boolean> =>
      until('all vote', async () => on('nas').type('pinset cluster status --json').includes('"tolerates":1'))
    const ANY_PORTS = '--listen /ip4/0.0.0.0/tcp/0 --api 127.0.0.1:0'
    let invitation = ''

    beforeAll(async () => {
      const network = stack.use(new MachineCluster())
      for (const name of ['nas', 'office', 'attic']) {
        const machine = await RunningMachine.boot(image, name, network.namespaceOf(network.addMachine(name)))
        if (machine !== undefined) machines.set(name, stack.use(machine))
      }
    })
    beforeEach(({ skip }) => skip(machines.size < 3))
    afterAll(() => stack.disposeAsync())

    it('the page "Your first cluster" makes three services a cluster in at most 5 commands', async () => {
      const blocks = blocksOf('docs/guide/first-cluster.md').filter(({ section }) => /^[123]\. /u.test(section))
      expect(blocks.flatMap(({ text }) => text.split(/[\n;|]|&&/u)).length).toBeLessThanOrEqual(5)
      let printed = ''
      for (const { note, text } of blocks) {
        printed += on(note || 'nas').type(text.replace('INVITATION', invitation))
        invitation = findInvitation(printed) ?? invitation
      }
      expect(printed).toContain('The cluster has 3 machines')
      expect(printed.match(/If you stay with two/gu)).toHaveLength(1)
      for (const name of machines.keys()) expect(state(name, 'ActiveState,UnitFileState')).toBe('active\nenabled')
      await allReady()
      expect(on('nas').type('echo sun > photo; pinset add photo --wait 2>&1')).toContain('pinned on 3 of 3')
      expect(on('attic').type('pinset cat photo')).toBe('sun\n')
    })

    it('a second `up` restarts nothing, and refuses what the service would not do', () => {
      const pid = state('office', 'MainPID')
      on('office').type(`pinset up ${invitation}; pinset up`)
      expect(() => on('office').type('sudo pinset up')).toThrow('without sudo')
      expect(() => on('office').type('PINSET_NAME=other pinset up')).toThrow('does not get PINSET_NAME')
      expect(() => on('office').type('pinset up --force')).toThrow('still runs')
      expect(state('office', 'MainPID')).toBe(pid)
    })

    it('`up` restarts the peer with changed settings, unless they are wrong', () => {
      const pid = state('office', 'MainPID')
      expect(() => on('office').type('pinset config api.tls.cert cert.pem; pinset up')).toThrow('api.tls.key')
      expect(state('office', 'MainPID')).toBe(pid)
      on('office').type('pinset config api.tls.cert default; pinset config api.linkUrl https://files.test; pinset up')
      expect(on('office').type('pinset link photo')).toContain('https://files.test/')
    })

    it('systemd starts the peer again after a crash', async () => {
      on('attic').run('systemctl kill --signal KILL pinset-attic')
      await until('the peer runs again', async () => state('attic', 'ActiveState,NRestarts') === '1\nactive')
      expect(on('attic').type('pinset ls')).toContain('photo')
    })

    it('`down` stops cleanly and leaves only the data, and `up` brings the peer back', async () => {
      expect(on('attic').type('pinset down; pinset down')).toMatch(/has stopped.*\nNo peer runs/u)
      expect([unitFiles('attic'), state('attic', 'LoadState')]).toEqual(['', 'not-found'])
      expect(on('attic').run('journalctl --sync; journalctl -t pinset-attic')).toContain('INFO: Stopping ')
      expect(on('attic').type('pinset up >/dev/null; pinset cat photo')).toBe('sun\n')
      await allReady()
    })

    it('a peer that cannot start leaves no service, and its log says why', () => {
      expect(() => on('nas').type('pinset up --data second')).toThrow(/no service is installed.*port/su)
      expect(unitFiles('nas') + on('nas').run('systemctl list-units --all')).not.toMatch(/pinset-(?!nas)/u)
    })

    it('a repeated `up` that fails keeps the service, which starts when the problem is solved', async () => {
      on('attic').run('systemctl stop pinset-attic')
      on('attic').type('pinset config api.listen 192.0.2.1:9094')
      expect(() => on('attic').type('pinset up')).toThrow('its earlier service stays')
      on('attic').type('pinset config api.listen 127.0.0.1:9094')
      await until('the peer runs again', async () => state('attic', 'ActiveState,UnitFileState') === 'active\nenabled')
      await allReady()
    })

    it('a user without rights gets advice, and with lingering a service that `leave` removes', () => {
      const type = (commands: string): string => on('nas').type(commands, 'bob')
      const up = `pinset up --name bob ${ANY_PORTS}`
      expect(() => type(`${up} ${invitation}`)).toThrow('`loginctl enable-linger bob`')
      expect(type('ls -A')).not.toMatch(/\.pinset|\.config/u)

      on('nas').run('loginctl enable-linger bob; systemctl start user@$(id -u bob)')
      const revoked = findInvitation(on('nas').type('pinset invite bob; pinset invitations rm bob'))
      expect(() => type(`${up} --timeout 20s ${revoked}`)).toThrow(/keeps trying.*could not join/su)
      expect(type(`${up} ${invitation}`)).toContain('The cluster has 4 machines')
      expect(unitFiles('nas')).toContain('/home/bob/.config/systemd/user/default.target.wants/pinset-bob.service')
      type('pinset leave')
      expect(unitFiles('nas')).not.toContain('bob')
    })

    it('`up --peers` forms a cluster of services, one machine after the other', async () => {
      const up = 'pinset up --force --peers 10.77.0.1,10.77.0.2,10.77.0.3 --secret secret'
      for (const machine of machines.values()) machine.type(`pinset down; echo ${'ab'.repeat(32)} > secret`)
      for (const machine of machines.values()) machine.type(up)
      await allReady()
      expect(() => on('nas').type('pinset up')).toThrow('give these options again')
    })

    it('the guide sets the clock', () => {
      on('nas').run('timedatectl set-ntp false')
      on('nas').type(commandsOf('docs/guide/troubleshooting.md', 'A clock is wrong'))
      expect(on('nas').run('systemctl is-enabled systemd-timesyncd')).toBe('enabled\n')
    })
  })
})

function commandsOf(page: string, section: string): string {
  const blocks = blocksOf(page).filter((block) => block.section === section)
  expect(blocks).not.toEqual([])
  return blocks.map(({ text }) => text).join('\n')
}
