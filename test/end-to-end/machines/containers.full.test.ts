/**
 * Runs the commands, variables and probes of containers/ on machines with DNS names. Only the place of the data
 * directory differs. No container runtime takes part; installation/containers.full.test.ts has one.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'

import { bytesOf, cidOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { canMakeMachines, MachineCluster } from './machines.ts'

type Variables = Record<string, string>
type Probe = { readonly httpGet: { readonly path: string } }

interface Container {
  readonly command: readonly string[]
  readonly env: readonly { name: string; value?: string; valueFrom?: { secretKeyRef?: object } }[]
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
}

interface Service {
  readonly hostname?: string
  readonly command: readonly string[]
  readonly environment: Variables
}

const read = (name: string): string =>
  readFileSync(join(import.meta.dirname, '..', '..', '..', 'containers', name), 'utf8')
const newSecret = (): string => randomBytes(32).toString('hex')

/** Kills the peer, and leaves what a new ext4 volume contains. */
async function loseVolume(peer: SpawnedPeer): Promise<void> {
  await peer.kill()
  for (const name of readdirSync(peer.directory)) rmSync(join(peer.directory, name), { recursive: true })
  mkdirSync(join(peer.directory, 'lost+found'))
}

const logs = (peer: SpawnedPeer, text: RegExp, from = 0): Promise<boolean> =>
  until(`${peer.name} logs ${text.source}`, async () => text.test(peer.log.slice(from)))

const [headless, , budget, statefulSet, guard] = parseAllDocuments(read('kubernetes.yaml')).map((each) => each.toJS())
const [container] = statefulSet.spec.template.spec.containers as [Container]

/** The pods of the StatefulSet. `publish` writes their addresses into the DNS. */
function createPods(cluster: MachineCluster, variables: Variables = {}) {
  const addPod = (ordinal: number): SpawnedPeer => cluster.addMachine(`${statefulSet.metadata.name}-${ordinal}`)
  const pods = [addPod(0), addPod(1), addPod(2)] as const
  const publish = (): void =>
    cluster.setNames({
      ...Object.fromEntries(pods.map((pod) => [`${pod.name}.${headless.metadata.name}`, cluster.addressOf(pod)])),
      'pinset-api': cluster.addressOf(pods[1]),
    })

  const secret = newSecret()
  const start = (pod: SpawnedPeer): Promise<void> => {
    const env = { ...variables }
    for (const { name, value, valueFrom } of container.env) {
      const expanded = value?.replaceAll(/\$\((\w+)\)/gu, (_, other: string) => env[other] ?? '')
      env[name] = expanded ?? (valueFrom?.secretKeyRef === undefined ? pod.name : secret)
    }
    return pod.start(env, container.command.slice(1))
  }
  return { pods, publish, start }
}

async function isGuardReady({ host }: SpawnedPeer): Promise<boolean> {
  const [, ...args] = guard.spec.template.spec.containers[0].readinessProbe.exec.command as string[]
  const [code] = await once(host.spawn(process.execPath, args, { stdio: 'ignore' }), 'exit')
  return code === 0
}

describe.runIf(canMakeMachines())('containers/', () => {
  it(
    'kubernetes.yaml loses no byte if each volume is wiped as soon as the probe allows',
    { timeout: 900_000 },
    async () => {
      const [{ key, values }] = budget.spec.selector.matchExpressions
      expect([statefulSet, guard].map(({ spec }) => spec.template.metadata.labels[key])).toEqual(values)

      await using cluster = new MachineCluster()
      const { pods, publish, start } = createPods(cluster, { PINSET_CLUSTER_UPLOAD_BYTES_PER_SECOND: '200000' })
      const [first] = pods
      publish()
      await Promise.all(pods.map(start))
      const patience = { timeoutMs: 200_000, pauseMs: 5_000 }
      await until('the guard of a new cluster is ready', () => isGuardReady(first), patience)

      expect((await first.fetch(`/pins/${cidOf('absent')}`, { method: 'POST' })).ok).toBe(true)
      const contents = new Map<string, string>()
      for (const [at, copies] of [2, 2, 2, -1].entries()) {
        const content = randomBytes(copies === 2 ? 200_000 : 2_000_000).toString('hex')
        const file = join(cluster.directory, `file-${at}`)
        writeFileSync(file, content)
        const replication = copies === 2 ? ['--replication', '2'] : []
        contents.set((await first.must('add', '--quiet', '--no-wait', ...replication, file)).trim(), content)
      }
      expect(await isGuardReady(first)).toBe(false)

      for (const pod of pods) {
        const mayGo = async (): Promise<boolean> => (await pod.fetch('/may-go', { headers: {} })).ok
        await until(`${pod.name} may go`, mayGo, { timeoutMs: patience.timeoutMs })
        await loseVolume(pod)
        await start(pod)
      }

      await until('the guard is ready again', () => isGuardReady(first), patience)
      expect(await (await first.fetch('/cluster/copies')).json()).toMatchObject({ total: 5, incomplete: 1 })
      for (const [cid, content] of contents) expect((await first.must('cat', cid)) === content).toBe(true)
    },
  )

  it('kubernetes.yaml forms one cluster, and a pod with an empty volume takes its old place', async () => {
    // Without these two, pods that are not ready could never find each other.
    expect(headless.spec.publishNotReadyAddresses).toBe(true)
    expect(statefulSet.spec.podManagementPolicy).toBe('Parallel')

    await using cluster = new MachineCluster()
    const { pods, publish, start } = createPods(cluster)
    const [first, second, third] = pods
    /** From another machine, without a token. */
    const probe = (pod: SpawnedPeer): Promise<number[]> =>
      Promise.all(
        [container.livenessProbe, container.readinessProbe].map(async ({ httpGet }) => {
          const url = `http://${cluster.addressOf(pod)}:9094${httpGet.path}`
          return (await (pod === second ? third : second).host.fetch(url, { signal: AbortSignal.timeout(30_000) }))
            .status
        }),
      )

    // Two of three create no cluster. The first peer is killed while it waits.
    publish()
    await Promise.all([start(first), start(third)])
    await logs(first, /^(?=.*waits for the listed peers).*pinset-1\.pinset/mu)
    expect(await probe(first)).toEqual([204, 503])
    await first.kill()
    await Promise.all([start(first), start(second)])
    await cluster.allVoters(3)
    await until('the first pod is ready', async () => (await probe(first)).join() === '204,200')

    const file = join(cluster.directory, 'photo')
    const content = Buffer.from(bytesOf('photo', 100_000)).toString('hex')
    writeFileSync(file, content)
    const cid = (
      await second.must('add', '--quiet', '--replication', '2', '--allocations', 'pinset-0,pinset-1', file)
    ).trim()
    const { clusterId } = await cluster.agree()

    // The only peer that may create a cluster loses its volume while the others are down. Then all get new addresses.
    await Promise.all([second.kill(), third.kill(), loseVolume(first)])
    const logged = first.log.length
    await start(first)
    await logs(first, /waits for the listed peers/u, logged)
    expect((await first.cluster()).clusterId).toBeNull()
    for (const [index, pod] of pods.entries()) cluster.setAddress(pod, `10.77.0.${50 + index}`)
    publish()
    await Promise.all([start(second), start(third)])

    await cluster.allVoters(3)
    const status = await cluster.agree()
    expect(status.clusterId).toBe(clusterId)
    expect(status.members.map(({ name }) => name).sort()).toEqual(pods.map(({ name }) => name))
    await until('the copy is back', async () => (await third.statuses(cid))[first.runFile.peerId] === 'pinned')
    const { allocations } = (await (await third.fetch(`/allocations/${cid}`)).json()) as { allocations: string[] }
    expect(allocations.sort()).toEqual([first.runFile.peerId, second.runFile.peerId].sort())
    await Promise.all([second.kill(), third.kill()])
    expect(await first.must('cat', cid)).toBe(content)
    expect(await probe(first)).toEqual([204, 200])
  })

  it('compose.yaml forms one cluster, whose prepared secret can be changed', async () => {
    const { services } = parse(read('compose.yaml'), { merge: true }) as { services: Record<string, Service> }
    await using cluster = new MachineCluster()
    const peers = Object.values(services).flatMap(({ hostname }) => (hostname ? cluster.addMachine(hostname) : []))
    const [alice, bob, carol] = peers as [SpawnedPeer, SpawnedPeer, SpawnedPeer]
    cluster.setNames(Object.fromEntries(peers.map((peer) => [peer.name, cluster.addressOf(peer)])))
    const start = (peer: SpawnedPeer, secret: string): Promise<void> => {
      const { command, environment } = Object.values(services).find(({ hostname }) => hostname === peer.name) as Service
      const values = JSON.stringify(environment).replace(/\$\{PINSET_SECRET[^}]*\}/u, secret)
      return peer.start(JSON.parse(values) as Variables, command.slice(1))
    }
    const [oldSecret, secret] = [newSecret(), newSecret()]
    await Promise.all(peers.map((peer) => start(peer, oldSecret)))
    await cluster.allVoters(3)
    expect(bob.runFile.addresses).toEqual([`/dns/bob/tcp/9096/p2p/${bob.runFile.peerId}`])

    expect((await bob.cli('cluster', 'new-secret')).stderr).toContain('already has the prepared secret')
    await bob.stop()
    await start(bob, secret)
    await bob.must('cluster', 'new-secret')
    await until('the old secret has ended', async () => !(await bob.cluster()).secretIsChanging)
    await cluster.agree()
    for (const peer of peers) {
      await until('the old secret has ended', async () => !(await peer.cluster()).secretIsChanging)
    }

    await loseVolume(carol)
    await start(carol, oldSecret)
    await logs(carol, /has another secret/u)
    await carol.kill()
    await start(carol, secret)
    await cluster.allVoters(3, [carol, alice, bob])
  })
})
