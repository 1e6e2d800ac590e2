/**
 * The outage of three voters with uplinks of 1 Mbit/s. One voter has missed 2.3 MB, and the log is compacted. Then the
 * leader dies, and this voter returns. Both functions return the milliseconds from its start to the first write.
 */
import { randomBytes } from 'node:crypto'

import { MachineCluster } from '../../test/end-to-end/machines/machines.ts'
import {
  addPeersWithShortLog,
  countTransfers,
  LARGE_WRITE_BYTES,
  leaveOneSurvivor,
  limitAllUplinks,
  pin,
  writeOnce,
} from '../../test/end-to-end/machines/returning-voter.ts'
import { EtcdCluster, type EtcdMember } from './etcd.ts'

const STATE_BYTES = 2_300_000
const MEGABITS = 1
/** etcd 3.4 always keeps 5,000 entries for slow followers. */
const ETCD_EMPTY_ENTRIES = 5200
const ETCD_CALLERS = 100

export async function measurePinsetReturn(): Promise<number> {
  await using cluster = new MachineCluster()
  await addPeersWithShortLog(cluster, 3)
  const returning = cluster.peer(3)
  const survivor = await leaveOneSurvivor(cluster, [returning], STATE_BYTES)
  const { length } = survivor.log
  limitAllUplinks(cluster, MEGABITS)

  const beginMs = performance.now()
  await Promise.all([returning.start(), writeOnce((signal) => pin(survivor, 0, signal))])
  const outageMs = performance.now() - beginMs

  const transfers = countTransfers(survivor.log.slice(length))
  if (transfers !== 1) throw new Error(`the voter has needed ${transfers} transfers of a snapshot instead of one`)
  return outageMs
}

export async function measureEtcdReturn(): Promise<number> {
  await using machines = new MachineCluster()
  await using etcd = EtcdCluster.startOn(machines, { 'snapshot-count': '100' })
  const leader = await etcd.leader()
  const [survivor, returning] = etcd.members.filter((member) => member !== leader) as [EtcdMember, EtcdMember]
  await returning.kill()

  for (let bytes = 0; bytes < STATE_BYTES; bytes += LARGE_WRITE_BYTES) {
    await leader.call('kv/put', { key: btoa(`${bytes}`), value: randomBytes(LARGE_WRITE_BYTES).toString('base64') })
  }
  for (let entries = 0; entries < ETCD_EMPTY_ENTRIES; entries += ETCD_CALLERS) {
    await Promise.all(
      Array.from({ length: ETCD_CALLERS }, () => survivor.call('kv/deleterange', { key: btoa('none') })),
    )
  }
  await leader.kill()
  limitAllUplinks(machines, MEGABITS)

  const beginMs = performance.now()
  returning.start()
  await writeOnce((signal) => survivor.call('kv/put', { key: btoa('key'), value: btoa('value') }, signal))
  return performance.now() - beginMs
}
