/** Three machines that replicate pins: Pinset, etcd and IPFS Cluster behind one interface. */
import {
  ipfsNodeOf,
  type SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../../test/support/processes/spawned-cluster.ts'
import type { EtcdCluster } from './etcd.ts'
import type { IpfsClusterPeer } from './ipfs-cluster.ts'

export interface Machine {
  /** Of the API. */
  readonly port: number
  /** The peer and its IPFS node. */
  readonly pids: readonly number[]
  /** The CIDs in its own copy of the pinset. */
  listed(): Promise<ReadonlySet<string>>
  /** Whether its IPFS node has pinned these CIDs, which are all that it can pin. etcd has no node. */
  hasPinned(cids: readonly string[]): Promise<boolean>
  /** Gives the blocks of a CAR file to its IPFS node, without a pin. */
  readonly store?: (car: Uint8Array<ArrayBuffer>) => Promise<unknown>
}

export interface PinSystem {
  readonly api: 'http' | 'etcd'
  /** The leader is first. */
  machines(): Promise<readonly Machine[]>
}

export function pinsetSystem(cluster: SpawnedCluster): PinSystem {
  return {
    api: 'http',
    machines: async () =>
      leaderFirst(cluster.peers, await cluster.leader()).map((peer) => ({
        port: Number(new URL(peer.runFile.api).port),
        pids: [peer.runFile.pid, ipfsNodeOf(peer)],
        listed: () => peer.pins(),
        // The counts cost the peer almost nothing, so polling does not disturb it.
        hasPinned: async (cids) => (await countPinned(peer)) >= cids.length,
        store: (car) => peer.client.addCar([car], { noPin: true }),
      })),
  }
}

export function etcdSystem(cluster: EtcdCluster): PinSystem {
  const allKeys = { key: btoa('\0'), range_end: btoa('\0'), keys_only: true, serializable: true }
  return {
    api: 'etcd',
    machines: async () =>
      leaderFirst(cluster.members, await cluster.leader()).map((member) => ({
        port: member.port,
        pids: [member.pid],
        async listed() {
          const range = await member.call('kv/range', allKeys, AbortSignal.timeout(60_000))
          return new Set(
            (range as { readonly kvs: readonly { readonly key: string }[] }).kvs.map(({ key }) => atob(key)),
          )
        },
        hasPinned: async () => true,
      })),
  }
}

export function ipfsClusterSystem(peers: readonly IpfsClusterPeer[]): PinSystem {
  const leader = (): Promise<IpfsClusterPeer> =>
    until('IPFS Cluster has a leader', async () => peers.find((peer) => peer.isLeader()))
  return {
    api: 'http',
    machines: async () =>
      leaderFirst(peers, await leader()).map(({ port, pid, kubo }) => ({
        port,
        pids: [pid, kubo.pid ?? Number.NaN],
        async listed() {
          const lines = (await (await fetch(`http://127.0.0.1:${port}/allocations`)).text()).trim().split('\n')
          return new Set(lines.map((line) => (JSON.parse(line) as { readonly cid: string }).cid))
        },
        async hasPinned(cids) {
          // The whole list is expensive. This call throws until Kubo has the last pin.
          await kubo.call(`pin/ls?type=recursive&arg=${cids.at(-1)}`)
          const { Keys } = JSON.parse(await kubo.call('pin/ls?type=recursive')) as { readonly Keys: object }
          return cids.every((cid) => cid in Keys)
        },
        store(car) {
          const form = new FormData()
          form.set('file', new Blob([car]))
          return kubo.call('dag/import?pin-roots=false', form)
        },
      })),
  }
}

export async function countPinned(peer: SpawnedPeer): Promise<number> {
  const { pins } = (await (await peer.fetch('/id')).json()) as { readonly pins: { readonly pinned?: number } }
  return pins.pinned ?? 0
}

/** Waits until each of these peers has verified at least this many pins. */
export async function untilPinned(peers: readonly SpawnedPeer[], pins: number, maxSeconds: number): Promise<void> {
  for (const peer of peers) {
    const isDone = async (): Promise<boolean> => (await countPinned(peer)) >= pins
    await until(`${peer.name} has ${pins} pins`, isDone, { timeoutMs: maxSeconds * 1000 })
  }
}

function leaderFirst<Member>(members: readonly Member[], leader: Member): readonly Member[] {
  return [leader, ...members.filter((member) => member !== leader)]
}
