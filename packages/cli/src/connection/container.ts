/**
 * In a container, the runtime starts and stops the peer, and `pinset up` and `pinset down` cannot. So advice about this
 * machine has two forms. Advice from a peer must fit both, because it may be about another machine.
 */
import type { Environment } from '@pinset/config'

/** How to run a command that needs a stopped peer. */
export const USE_SECOND_CONTAINER =
  'Stop the container of the peer, and run the command in a new container with the same volume; see containers/README.md'

/**
 * The image sets this variable. Pinset does not guess, because a container may also be a whole system with services.
 */
export function isInContainer(env: Environment): boolean {
  return env['PINSET_CONTAINER'] === 'true'
}

/** Whether the peer starts with a list of machines, so that empty machines of this list join without an invitation. */
export function hasPeerList(env: Environment): boolean {
  return Boolean(env['PINSET_PEERS'])
}
