/** Says who cannot open a printed URL of the public gateway, and what is missing for them. */
import { reachOf } from '@pinset/endpoints'

import { isInContainer } from '../connection/container.ts'
import type { Context } from '../context.ts'
import { withDataOption } from '../output/format.ts'

const OPEN_GATEWAY = 'run `pinset config api.gateway 0.0.0.0:9098`, restart the peer, and repeat this command'

/** How to use another address than the printed one. */
interface AddressAdvice {
  readonly behindProxy: string
  /**
   * Completes "publish the port 9098 of the container, …". The image sets the address of the gateway with a variable,
   * so `pinset config` would have no effect.
   */
  readonly inContainer: string
}

/**
 * Prints nothing if the host of the URL may be reachable from the internet.
 *
 * @param url - undefined if no peer has a public gateway.
 */
export function noteReach(context: Context, url: string | undefined, advice: AddressAdvice): void {
  const note = (text: string): void => context.note(withDataOption(text, context.options.data))
  if (url === undefined) return note(`No peer has a public gateway, so ${OPEN_GATEWAY}.`)

  const reach = reachOf(url)
  if (reach === 'internet') return

  if (isInContainer(context.io.env)) {
    const where = reach === 'machine' ? 'on this machine' : 'in the local network'
    return note(
      `This address works only ${where}. For other machines, publish the port 9098 of the container, ${advice.inContainer}.`,
    )
  }

  note(
    reach === 'machine'
      ? `This address works only on this machine. For other machines, ${OPEN_GATEWAY}.`
      : 'This address works only in the local network.',
  )
  note(`If a proxy or a router forwards to the gateway, ${advice.behindProxy}.`)
}
