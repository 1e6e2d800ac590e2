import type { ResolveOptions } from '@pinset/interface'
import { needsAdministrator, parseGateway, publicOrigins } from '@pinset/sources'

import { ForbiddenError } from './failure.ts'

/**
 * Returns the options with origins that cannot lead the peers into a private network.
 *
 * @throws {ForbiddenError} when only an administrator may name one of the origins.
 */
export function restrictOrigins<Given extends Pick<ResolveOptions, 'origins'>>(given: Given): Given {
  if (!given.origins?.length) return given

  const refused = given.origins.find(needsAdministrator)
  if (refused === undefined) return { ...given, origins: publicOrigins(given.origins) }

  const origin = parseGateway(refused)?.url ?? refused.slice(0, 160)
  throw new ForbiddenError(`only an administrator may name the origin ${origin}; use a public gateway with HTTPS`)
}
