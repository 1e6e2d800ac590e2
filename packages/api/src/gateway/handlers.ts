/** The gateway on the listener of the API. Pinned web pages never share the origin of the API, and `fetch-metadata.ts` refuses their calls. */
import { isReadable } from '../access/owner-content.ts'
import type { ApiResponse, Call } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { isSite, searchOf, siteAddressOf } from './addresses.ts'
import { contentPathFrom } from './content-path.ts'
import { formatOf } from './formats.ts'
import { redirect } from './responses.ts'
import { type Policy, serve } from './serve.ts'

type GatewayCall = Omit<Call, 'params' | 'query'>

export async function file(call: GatewayCall): Promise<ApiResponse<never>> {
  const { cluster, headers, raw } = call
  const path = contentPathFrom(raw.url ?? '')
  const site = siteAddressOf(headers, path)
  if (site !== undefined && formatOf(new URLSearchParams(searchOf(raw.url)), headers.accept) === undefined)
    return redirect(301, `${site}${searchOf(raw.url)}`)
  return await serve(
    call,
    { ...path, origin: isSite(headers.host) ? 'subdomain' : 'path' },
    cluster.content,
    policy(call),
  )
}

/** Always in a sandbox, because the address of a site has no signature. */
export async function signedFile(call: GatewayCall): Promise<ApiResponse<never>> {
  const path = contentPathFrom(call.raw.url ?? '')
  const { cluster, scope, onlyOwner: owner, signal } = call
  if (owner !== undefined && (scope === 'add' || !(await isReadable({ cluster, owner }, path.cid, { signal }))))
    throw new ForbiddenError('the user who made this link has removed the pin, or may not read it; ask for a new link')
  const response = await serve(call, { ...path, origin: 'signed' }, cluster.content, policy(call))
  // Browsers must not tell the address to other servers.
  return { ...response, headers: { ...response.headers, 'referrer-policy': 'no-referrer' } }
}

function policy({ cluster }: GatewayCall): Policy {
  return { isPublic: false, denylist: () => cluster.denylist() }
}
