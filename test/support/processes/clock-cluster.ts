import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'

import { PinsetCluster, SpawnedPeer } from './spawned-cluster.ts'

/** Runs before the program of a peer. Moves its clock by the milliseconds in a file, also while it runs. */
const MOVE_CLOCK = `
  import { readFileSync } from 'node:fs'
  const { now } = Date
  let errorMs = 0
  const read = () => {
    try { errorMs = Number(readFileSync(process.env.CLOCK_ERROR)) } catch {}
  }
  read()
  setInterval(read, 100).unref()
  Date.now = () => now() + errorMs`

/** Peers whose clocks can be wrong. */
export class ClockCluster extends PinsetCluster {
  setClock({ name }: SpawnedPeer, errorMs: number): void {
    writeFileSync(this.directoryOf(`${name}.clock`), String(errorMs))
  }

  protected override createPeer(name: string): SpawnedPeer {
    const { host } = super.createPeer(name)
    const more = {
      NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(MOVE_CLOCK)}`,
      CLOCK_ERROR: this.directoryOf(`${name}.clock`),
    }
    return new SpawnedPeer(name, this.directoryOf(name), {
      ...host,
      spawn: (command, args, options) => spawn(command, args, { ...options, env: { ...options.env, ...more } }),
    })
  }
}
