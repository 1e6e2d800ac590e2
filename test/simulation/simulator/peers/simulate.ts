/** The entry point of the simulator of whole peers: runs one seed. */
import type { Run } from '../run.ts'
import { Clients, type ClientsInit } from './clients.ts'
import { startListings } from './listings.ts'
import { runPhases } from './phases.ts'
import { pinService, startPinClients } from './pin-clients.ts'
import { startPinWorkload } from './pin-workload.ts'
import { servePins } from './pinset-liveness.ts'
import { PinsetWorld } from './pinset-world.ts'
import { Calls } from './workload.ts'
import type { WorldInit } from './world.ts'

export interface SimulateOptions extends Omit<WorldInit, 'seed'> {
  readonly clients?: ClientsInit
}

export const defaultEvents = 2000

export async function simulatePeers(seed: number, options: SimulateOptions = {}): Promise<Run> {
  const { events = defaultEvents } = options
  const world = new PinsetWorld({ ...options, seed })
  const calls = new Calls(world)
  const clients = new Clients(world, options.clients)
  return await runPhases(world, calls, {
    name: 'peers',
    events,
    start: () => {
      startPinClients(world, calls)
      startListings(world, calls)
      startPinWorkload(world, calls)
      clients.start()
    },
    service: pinService(world),
    finish: async () => {
      await servePins(world, calls)
      await clients.finish()
    },
  })
}
