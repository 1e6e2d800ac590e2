/** Puts addresses in order. Lists of addresses are cut at their end, and dialled from their beginning. */
import type { MultiaddrText } from '@pinset/interface'
import { networkInterfaces } from 'node:os'

/** Docker, Podman, libvirt, LXC, Kubernetes and VirtualBox make these for the guests of one machine. */
const GUEST_INTERFACE = /^(?:docker|br-[\da-f]{12}|podman|cni|virbr|lx[cd]br|incusbr|veth|flannel|kube-|vboxnet)/u

type Interfaces = Readonly<Record<string, readonly { readonly address: string }[] | undefined>>

/**
 * Orders the addresses of this machine. The networks of its guests come late, and relayed addresses last.
 *
 * No list knows the names of all bridges. So the kinds of interfaces also take turns: `wg0` comes before `br1`.
 */
export function rankOwnAddresses(
  addresses: readonly MultiaddrText[],
  interfaces: Interfaces = addresses.length > 1 ? readInterfaces() : {},
): readonly MultiaddrText[] {
  const names = new Map(
    Object.entries(interfaces).flatMap(([name, hosts = []]) => hosts.map(({ address }) => [address, name] as const)),
  )
  const described = addresses.map((address) => {
    const [, family, host = ''] = address.split('/')
    const name = names.get(host) ?? ''
    const rank = address.includes('/p2p-circuit') ? 2 : Number(GUEST_INTERFACE.test(name))
    return { address, rank, kind: `${rank} ${family} ${name.replace(/[^a-z].*/iu, '')}` }
  })

  return interleave([...Map.groupBy(described, ({ kind }) => kind).values()])
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ address }) => address)
}

/** The first item of each list, then the second item of each list, and so on. So no long list displaces another. */
export function interleave<Item>(lists: readonly (readonly Item[])[]): readonly Item[] {
  return lists
    .flatMap((list) => list.map((item, turn) => ({ item, turn })))
    .toSorted((a, b) => a.turn - b.turn)
    .map(({ item }) => item)
}

function readInterfaces(): Interfaces {
  try {
    return networkInterfaces()
  } catch {
    // A sandbox may forbid the call.
    return {}
  }
}
