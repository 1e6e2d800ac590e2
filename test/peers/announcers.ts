/** A peer withdraws the announcement of an upload up to a second later. That log entry could surprise the next test. */
import { UploadAnnouncer } from '../../packages/cluster/src/privacy/upload-announcer.ts'

const running = new Set<UploadAnnouncer>()
const { prototype } = UploadAnnouncer
const { start, stop } = Object.getOwnPropertyDescriptors(prototype)

prototype.start = async function (this: UploadAnnouncer) {
  running.add(this)
  await start.value?.call(this)
}
prototype.stop = async function (this: UploadAnnouncer) {
  running.delete(this)
  await stop.value?.call(this)
}

/** Resolves when the peers of this process have written the withdrawals that are due. */
export async function flushAnnouncers(): Promise<void> {
  await Promise.allSettled(Array.from(running, (announcer) => announcer.flush()))
}
