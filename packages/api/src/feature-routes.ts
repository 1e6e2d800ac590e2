import { checkNotOnHold } from '@pinset/model'

import { type Endpoint, endpointsOf, type Handlers, type RouteTable } from './endpoint.ts'
import { ForbiddenError } from './failure.ts'

/** Routes that another package adds to the REST API. Make them with `createRoutes`. */
export interface FeatureRoutes {
  readonly table: RouteTable
  readonly endpoints: readonly Endpoint[]
}

/** As `Handlers`, but a call has no `cluster`. A feature has guarded ports instead. */
export type FeatureHandlers<Table extends RouteTable> = {
  readonly [Name in keyof Table]: Handlers<Table>[Name] extends (call: infer Full) => infer Result
    ? (call: Omit<Full, 'cluster'>) => Result
    : never
}

/**
 * Connects the routes of a feature with their handlers. A feature reads the rows of all owners. So its routes refuse
 * every user who may see only one owner, whatever scope they declare. Routes that need no token refuse everybody
 * during a hold.
 *
 * @param options.openToOwners - the exceptions. Their handlers must keep to `Call.onlyOwner`.
 */
export function createRoutes<Table extends RouteTable>(
  table: Table,
  handlers: FeatureHandlers<Table>,
  { openToOwners = [] }: { readonly openToOwners?: readonly (keyof Table)[] } = {},
): FeatureRoutes {
  const isOpen = ({ route }: Endpoint): boolean => openToOwners.some((name) => table[name] === route)
  const endpoints = endpointsOf(table, handlers as unknown as Handlers<Table>)
    .map((each) => (isOpen(each) ? each : closeToOwners(each)))
    .map((each) => (servesOutsiders(each) ? closeDuringHold(each) : each))
  return { table, endpoints }
}

function servesOutsiders({ route }: Endpoint): boolean {
  return route.scope === 'open' || route.scope === 'signed-url'
}

function closeDuringHold({ route, handle }: Endpoint): Endpoint {
  return {
    route,
    handle(call) {
      checkNotOnHold(call.cluster)
      return handle(call)
    },
  }
}

function closeToOwners({ route, handle }: Endpoint): Endpoint {
  return {
    route,
    handle(call) {
      if (call.onlyOwner === undefined) return handle(call)
      throw new ForbiddenError('this token may see only its own pins; ask an administrator')
    },
  }
}
