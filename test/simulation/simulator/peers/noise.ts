/** The permanent disturbances of a run, how to switch them off, and what remains after the faults end. */
import { Noise } from '../noise.ts'
import {
  millisecond,
  quickReads,
  type ClockOptions,
  type DiskOptions,
  type SlownessOptions,
  type Swarm,
} from './swarm.ts'

export const healedDisk: DiskOptions = { latencyMin: 100, latencyMean: millisecond, stall: 0, stallMean: 0 }
export const healedClock: ClockOptions = { rate: 1, wallOffsetMs: 0 }
export const healedSlowness: SlownessOptions = { turnMean: 0, timerMean: 0 }

export const noise = new Noise<Swarm>({
  'disk-latency': {
    in: ({ disk }) => disk.latencyMean > millisecond || disk.stall > 0,
    out: (swarm) => ({ ...swarm, disk: healedDisk }),
  },
  'read-latency': {
    in: ({ reads }) => reads.slow > 0,
    out: (swarm) => ({ ...swarm, reads: quickReads }),
  },
  clocks: {
    in: ({ clocks }) => clocks.some(({ rate, wallOffsetMs }) => rate !== 1 || wallOffsetMs !== 0),
    out: (swarm) => ({ ...swarm, clocks: swarm.clocks.map(() => healedClock) }),
  },
  slowness: {
    in: ({ slowness }) => slowness.some(({ turnMean, timerMean }) => turnMean > 0 || timerMean > 0),
    out: (swarm) => ({ ...swarm, slowness: swarm.slowness.map(() => healedSlowness) }),
  },
  placement: {
    in: ({ workload }) => workload.placed > 0,
    out: (swarm) => ({ ...swarm, workload: { ...swarm.workload, placed: 0 } }),
  },
  expiry: {
    in: ({ workload }) => workload.expiring > 0,
    out: (swarm) => ({ ...swarm, workload: { ...swarm.workload, expiring: 0 } }),
  },
  compaction: {
    in: ({ limits }) => (limits.compactAfterEntries ?? Infinity) < 50_000,
    out: (swarm) => ({ ...swarm, limits: { ...swarm.limits, compactAfterEntries: 50_000 } }),
  },
})
