/** Builds the image with Podman, and types the commands of containers/README.md. */
import { execFileSync, spawnSync } from 'node:child_process'
import { hash, randomUUID } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { makeBaseImages } from '../../support/containers/base-images.ts'
import { canRunContainers, ContainerHost } from '../../support/containers/container-host.ts'
import { Kubernetes } from '../../support/containers/kubernetes.ts'
import { buildNextRelease } from '../../support/processes/next-release.ts'
import { blocksOf, REPOSITORY } from '../../support/processes/pages.ts'
import { cidOf, until } from '../../support/processes/spawned-cluster.ts'

const BUILD_TIMEOUT_MS = 1_800_000
const PATIENCE = { timeoutMs: 180_000, pauseMs: 2_000 }
const HOST_ADVICE = /pinset (?:up|down)\b|systemd|systemctl|file:\/\//u

/** The files with secrets that the guide lets a person create in a clone. */
const SECRET_FILES = [
  '.pinset/peer-1/identity.json',
  'packages/cli/.pinset/identity.json',
  'packages/cli/.env',
  'scripts/pinset.backup',
  'my-peer/cluster.key',
  'containers/.env',
  'invitation',
  'pinset.backup',
  'secret',
  'token',
]
const secret = randomUUID()

let host: ContainerHost
const typed = new Set<number>()

/** Types a block of the page, and returns its output. Nobody can confirm here, so a recovery gets `--yes`. */
async function type(section: string, index = 0, edit = (text: string): string => text): Promise<string> {
  const block = blocksOf('containers/README.md').filter((each) => each.section === section)[index]
  if (block === undefined) throw new Error(`the section "${section}" has no block ${index}`)
  typed.add(block.line)

  const commands = edit(block.text).replace('cluster recover', '$& --yes')
  const place = section === 'Build the image' ? { cwd: 'clone', isOnline: true } : { cwd: 'clone/containers' }
  const output = await host.shell(commands, place)
  expect(output).not.toMatch(HOST_ADVICE)
  return output.trim()
}

const shell = (commands: string): Promise<string> => host.shell(commands, { cwd: 'clone/containers' })

function copyClone(clone: string): void {
  const list = ['ls-files', '--cached', '--others', '--exclude-standard']
  for (const name of execFileSync('git', list, { cwd: REPOSITORY, encoding: 'utf8' }).trim().split('\n')) {
    if (existsSync(join(REPOSITORY, name))) cpSync(join(REPOSITORY, name), join(clone, name))
  }
  for (const name of SECRET_FILES) {
    mkdirSync(dirname(join(clone, name)), { recursive: true })
    writeFileSync(join(clone, name), secret)
  }
}

interface Status {
  readonly clusterId: string
  readonly peerId: string
  readonly members: readonly { readonly name: string; readonly suffrage: string; readonly reachable: boolean }[]
}

async function readStatus(container: string): Promise<Status> {
  return JSON.parse(await shell(`podman exec ${container} pinset cluster status --json`)) as Status
}

/** Waits until the cluster has only these peers, and each of them votes. */
async function waitForCluster(names: readonly string[], containerOf = (name: string): string => name): Promise<void> {
  const isSettled = async (name: string): Promise<boolean> => {
    const { members } = await readStatus(containerOf(name))
    expect(members.map((member) => member.name).sort()).toEqual(names)
    return members.every(({ suffrage, reachable }) => suffrage === 'voter' && reachable)
  }
  for (const name of names) await until(`${name} is one of ${names.join()}`, () => isSettled(name), PATIENCE)
}

/** Adds a new file, and returns its checksum. */
async function addFile(container: string, name: string, options = ''): Promise<string> {
  const content = randomUUID().repeat(3_000)
  writeFileSync(join(host.directory, name), content)
  await host.shell(
    `podman exec -i ${container} sh -c 'cat >/tmp/${name} && pinset add ${options} /tmp/${name}' <${name}`,
  )
  return hash('sha256', content)
}

async function expectFile(container: string, name: string, checksum: string): Promise<void> {
  const read = (): Promise<string> => shell(`podman exec ${container} pinset cat ${name}`)
  expect(hash('sha256', await until(`${container} reads ${name}`, read, PATIENCE))).toBe(checksum)
}

/** The commands that copy a volume to the new volume `olddisk`. */
function saveVolume(volume: string): string {
  const folderOf = (name: string): string => `$(podman volume inspect --format '{{.Mountpoint}}' ${name})`
  return `podman volume create olddisk && cp -a "${folderOf(volume)}/." "${folderOf('olddisk')}"`
}

/** Waits until each pin has enough copies with the right hashes. */
async function waitForCopies(container: string): Promise<void> {
  await until('enough copies are sound', () => shell(`podman exec ${container} pinset verify --content`), PATIENCE)
}

/** `verify` succeeds with two copies. A test that keeps only one volume needs the copies of all three peers. */
async function waitForThreeCopies(container: string): Promise<void> {
  const verify = (): Promise<string> => shell(`podman exec ${container} pinset verify --content 2>&1`)
  await until('each pin has three copies', async () => (await verify()).includes(' 3 sound copies'), PATIENCE)
}

describe.runIf(canRunContainers())('containers/', { timeout: 900_000 }, () => {
  beforeAll(async () => {
    host = await ContainerHost.start()
    await makeBaseImages(host)
    copyClone(join(host.directory, 'clone'))
    await type('Build the image')
    await shell('podman tag pinset this-release')
  }, BUILD_TIMEOUT_MS)
  afterAll(() => host?.[Symbol.asyncDispose]())

  describe('the image', () => {
    it('has no secret of the clone in a layer, also not in the build stage', () => {
      const search = (text: string): string => spawnSync('grep', ['-rlF', text, host.storage]).stdout.toString()
      expect(search('"pinset-monorepo"'), 'the layers of the build stage are there').toContain('/pinset/package.json')
      expect(search(secret)).toBe('')
    })

    it('responds on published ports, and needs a token there', async () => {
      await type('One peer', 0, (text) => text.replace(' -p ', ' -p 9098:9098 -p '))
      await until('the container is healthy', () => shell('podman healthcheck run pinset'), PATIENCE)
      const token = await type('One peer', 1)

      const get = (url: string): Promise<string> => shell(`curl -so /dev/null -w '%{http_code}' ${url}`)
      expect(await get('http://localhost:9094/')).toBe('200')
      expect(await get('http://localhost:9094/pins')).toBe('401')
      expect(await get(`--oauth2-bearer ${token} http://localhost:9094/users`)).toBe('200')
      expect(await get(`http://localhost:9098/ipfs/${cidOf('absent')}`)).toMatch(/^(?:301|404)$/u)
    })

    it.each(['down', 'up', 'up --force', 'leave', 'init --force', 'cluster recover', 'config name other', 'logs'])(
      'names the container after `pinset %s`, and keeps running',
      async (command) => {
        const output = await shell(`podman exec pinset pinset ${command} 2>&1 || true`)
        expect(output).toContain('container')
        expect(output).not.toMatch(HOST_ADVICE)
        expect(await shell("podman inspect --format '{{.State.Status}} {{.RestartCount}}' pinset")).toBe('running 0\n')
      },
    )

    it('keeps relative paths out of the data directory', async () => {
      expect(await shell('podman exec pinset ls -A')).toBe('')
      await expect(shell('podman exec pinset pinset state export pinset.backup')).rejects.toThrow(/permission/iu)
      await expect(shell('podman exec pinset pinset add --public /data/cluster.key')).rejects.toThrow('secrets')
    })

    it('restores a backup and a saved volume after the loss of the container, and stops cleanly', async () => {
      const checksum = await addFile('pinset', 'kept')
      const token = (await shell('podman exec pinset pinset users add restorer --scope admin')).trim()
      await type('Commands that need a stopped peer')
      await shell(`
        podman stop pinset && podman rm pinset
        ${saveVolume('pinset')}
        podman volume rm pinset`)

      const listPins = (): Promise<string> =>
        until('the peer runs', () => shell('podman exec pinset pinset pin ls'), PATIENCE)
      await type('One peer')
      expect(await listPins()).not.toContain('kept')
      expect(await type('Commands that need a stopped peer', 1)).toContain('Start the container')
      expect(await listPins()).toContain('kept')

      await type('Commands that need a stopped peer', 2, (text) => `export PINSET_TOKEN=${token}\n${text}`)
      await type('Commands that need a stopped peer', 3)
      await expectFile('pinset', 'kept', checksum)

      expect(await shell('podman stop pinset >/dev/null && podman wait pinset')).toBe('0\n')
      await shell('podman rm pinset && podman volume rm olddisk')
    })
  })

  describe('compose.yaml', () => {
    const PEERS = ['alice', 'bob', 'carol']
    const containerOf = (name: string): string => `pinset-${name}-1`
    const [alice, bob, carol] = PEERS.map(containerOf) as [string, string, string]
    let photo = ''
    let clusterId = ''
    let token = ''
    const withToken = (text: string): string => `export PINSET_TOKEN=${token}\n${text}`

    async function expectSameCluster(names = PEERS): Promise<void> {
      await waitForCluster(names, containerOf)
      await waitForCopies(alice)
      for (const name of names) await expectFile(containerOf(name), 'photo', photo)
      expect((await readStatus(alice)).clusterId).toBe(clusterId)
    }

    afterAll(() => shell('docker compose down && podman tag this-release pinset'))

    it('forms a cluster of healthy peers, and Prometheus reads all of them', async () => {
      await type('Compose')
      await waitForCluster(PEERS, containerOf)
      for (const container of [alice, bob, carol]) await shell(`podman healthcheck run ${container}`)
      token = await type('Compose', 1)
      await shell(`curl -f --oauth2-bearer ${token} http://localhost:9094/users`)

      const readUp = (): Promise<string> => shell("curl -f 'http://localhost:9090/api/v1/query?query=sum(up)'")
      await until('Prometheus reads three peers', async () => (await readUp()).includes('"3"'), PATIENCE)
      expect(await shell('curl -f http://localhost:9090/api/v1/rules')).toContain('PinsetNoLeader')

      photo = await addFile(alice, 'photo')
      clusterId = (await readStatus(alice)).clusterId
    })

    it('adds a folder of the host twice, and gets it back', async () => {
      await shell('mkdir photos && (umask 077; openssl rand 300000 >photos/cat)')
      await type('Add and get files', 0, withToken)
      await shell('diff -r photos copy && rm -r copy && openssl rand 1000 >photos/dog')
      await type('Add and get files', 0, withToken)
      await shell('diff -r photos copy')

      const link = await shell(`podman exec ${alice} pinset link photos 2>&1`)
      expect(link).toContain('PINSET_API_LINK_URL')
      expect(link).not.toContain('pinset config')
    })

    it('brings back a peer that has lost its volume', async () => {
      const { peerId } = await readStatus(alice)
      await type('Replace a volume')

      await expectSameCluster()
      expect((await readStatus(alice)).peerId).not.toBe(peerId)
    })

    it('goes on when all peers have new addresses', async () => {
      const network = { networks: { default: { ipam: { config: [{ subnet: '10.99.7.0/24' }] } } } }
      await shell(`
        docker compose down
        echo '${JSON.stringify(network)}' >compose.override.yaml
        docker compose up --detach`)

      await expectSameCluster()
      expect(await shell(`podman exec ${bob} hostname --ip-address`)).toContain('10.99.7.')
    })

    it('scales down without the loss of a single copy, and up again', async () => {
      const single = await addFile(carol, 'single', '--replication 1 --allocations carol')
      await type('Scale down and up')
      await expectSameCluster(['alice', 'bob'])
      await expectFile(bob, 'single', single)
      await shell(`podman exec ${alice} pinset pin rm single`)

      await type('Scale down and up', 1)
      await expectSameCluster()
    })

    it('upgrades one container after the other, while the others accept writes', async () => {
      await buildNextRelease(join(host.directory, 'next'))
      const bundle = '/usr/local/lib/node_modules/pinset/bundle'
      await host.shell(`
        printf 'FROM this-release\\nCOPY bundle ${bundle}\\n' >next/cli/Containerfile
        podman build --tag pinset next/cli`)

      const upgrade = async (name: string): Promise<void> => {
        const upgrading = type('Upgrade', 0, (text) => text.replace('alice', name))
        const [, checksum] = await Promise.all([upgrading, addFile(name === 'bob' ? carol : bob, `during-${name}`)])
        await waitForCluster(PEERS, containerOf)
        await expectFile(containerOf(name), `during-${name}`, checksum)
      }

      // In the next release, this command has a new format.
      const deny = (): Promise<string> => shell(`podman exec ${alice} pinset deny add ${cidOf('denied')}`)
      await upgrade('alice')
      await upgrade('bob')
      await expect(deny()).rejects.toThrow('needs a newer release on carol')
      await upgrade('carol')
      await until('the cluster accepts the new format', deny, PATIENCE)
      await expectSameCluster()
    })

    it('recovers from one volume', async () => {
      await waitForThreeCopies(alice)
      expect(await type('Recover')).toMatch(
        /alice is now the only peer of the cluster.*Start its container.*join by themselves/su,
      )
      await type('Recover', 1)
      await waitForCluster(PEERS, containerOf)
      await type('Recover', 2)
      await expectSameCluster()
    })

    it('restores a backup and a saved volume after the loss of all peers', async () => {
      await waitForThreeCopies(alice)
      await type('Back up and restore')
      await shell(`
        docker compose down
        ${saveVolume('pinset_bob')}
        docker compose down --volumes`)

      expect(await type('Back up and restore', 1)).toContain('pinset cluster new-secret')
      await waitForCluster(['alice'], containerOf)
      await type('Back up and restore', 2)
      await waitForCluster(PEERS, containerOf)
      await type('Back up and restore', 3, withToken)
      await type('Back up and restore', 4)

      clusterId = (await readStatus(alice)).clusterId
      await expectSameCluster()
    })
  })

  describe('kubernetes.yaml', () => {
    const PODS = ['pinset-0', 'pinset-1', 'pinset-2']
    let kubernetes: Kubernetes
    let photo = ''

    async function evict(pod: string): Promise<string> {
      const eviction = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } })
      const path = `/api/v1/namespaces/default/pods/${pod}/eviction`
      return await shell(`echo '${eviction}' | kubectl create --raw ${path} --filename -`)
    }

    const waitForBudget = (field: string, value: number): Promise<string> =>
      shell(`kubectl wait --for 'jsonpath={.status.${field}}=${value}' pdb/pinset --timeout 3m`)

    beforeAll(async () => {
      kubernetes = await Kubernetes.start(host)
    })
    afterAll(() => kubernetes?.[Symbol.asyncDispose]())

    it('is accepted by the API server, and its pods form a cluster', async () => {
      await type('Kubernetes')
      await waitForCluster(PODS)
      await waitForBudget('disruptionsAllowed', 1)
      expect(await type('Kubernetes', 1)).toMatch(/^pinset_\w+$/u)
      photo = await addFile('pinset-0', 'photo')
    })

    it('refuses an eviction while a pod has the only copy of a file', async () => {
      await addFile('pinset-1', 'single', '--replication 1 --allocations pinset-1')
      await waitForBudget('disruptionsAllowed', 0)
      await expect(evict('pinset-1')).rejects.toThrow('disruption budget')

      await shell('podman exec pinset-0 pinset pin rm single')
      await until('the eviction is allowed', () => evict('pinset-1'), PATIENCE)
      await expect(evict('pinset-2')).rejects.toThrow('disruption budget')
      await waitForBudget('disruptionsAllowed', 1)
    })

    it('scales up, and down without the loss of a single copy', async () => {
      await type('Scale the pods')
      await waitForCluster([...PODS, 'pinset-3'])
      const single = await addFile('pinset-3', 'single', '--replication 1 --allocations pinset-3')

      await type('Scale the pods', 1)
      await waitForCluster(PODS)
      await expectFile('pinset-0', 'single', single)
      await shell('podman exec pinset-0 pinset pin rm single')
    })

    it('recovers from one volume', async () => {
      await type('Recover the pods')
      await type('Recover the pods', 1)
      await waitForCluster(PODS)
      await type('Recover the pods', 2)

      await waitForBudget('disruptionsAllowed', 1)
      await expectFile('pinset-2', 'photo', photo)
    })
  })

  it('has typed every block of the page', () => {
    expect(blocksOf('containers/README.md').filter(({ line }) => !typed.has(line))).toEqual([])
  })
})
