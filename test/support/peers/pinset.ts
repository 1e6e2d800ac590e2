/** Reads and clears the agreed state of a cluster. */
import type { Cluster, PinRecord } from '@pinset/interface'

const PARALLEL_WRITES = 200

/** @returns each pin by its CID, in the order of their oldest requests. */
export async function readPinset(cluster: Pick<Cluster, 'state'>): Promise<Map<string, PinRecord>> {
  await using view = await cluster.state()
  const records = await Array.fromAsync(view.pins())

  const createdMsOf = ({ requests }: PinRecord): number => Math.min(...requests.map(({ createdMs }) => createdMs))
  records.sort((one, other) => createdMsOf(one) - createdMsOf(other))
  return new Map(records.map((record) => [record.pin.cid.toString(), record]))
}

/** Removes all pins, users and invitations, and restores the defaults for new pins. */
export async function clearCluster(cluster: Cluster): Promise<void> {
  const { users, invitations } = cluster
  await Promise.all([
    ...users.list().map(({ name }) => users.remove(name)),
    ...invitations.list().map(({ id }) => invitations.remove(id)),
  ])

  const records = [...(await readPinset(cluster)).values()]
  while (records.length > 0) {
    await Promise.all(records.splice(0, PARALLEL_WRITES).map(({ pin }) => cluster.unpin(pin.cid)))
  }

  const { replication, visibility } = cluster.clusterStatus()
  if (replication.min !== -1) await cluster.setReplication({ min: -1, max: -1 })
  if (visibility === 'public') await cluster.setDefaultVisibility('private')
}

/** @returns a set that always has the views of the pinset that are not closed yet. */
export function trackViews(cluster: Cluster): Set<object> {
  const openViews = new Set<object>()
  const openView = cluster.state.bind(cluster)

  cluster.state = async (options) => {
    const view = await openView(options)
    const closeView = view.close.bind(view)
    const close = (): Promise<void> => {
      openViews.delete(view)
      return closeView()
    }

    openViews.add(view)
    return Object.assign(view, { close, [Symbol.asyncDispose]: close })
  }
  return openViews
}
