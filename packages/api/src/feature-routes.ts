import { type Endpoint, endpointsOf, type Handlers, type RouteTable } from './endpoint.ts'
import { ForbiddenError } from './failure.ts'

/** Routes that another package adds to the REST API. Make them with `createRoutes`. */
export interface FeatureRoutes {
  readonly table: RouteTable
  readonly endpoints: readonly Endpoint[]
}

/**
 * Connects the routes of a feature with their handlers. A feature reads the rows of all owners. So its routes refuse
 * every user who may see only one owner, whatever scope they declare.
 *
 * @param options.openToOwners - the exceptions. Their handlers must keep to `Call.onlyOwner`.
 */
export function createRoutes<Table extends RouteTable>(
  table: Table,
  handlers: Handlers<Table>,
  { openToOwners = [] }: { readonly openToOwners?: readonly (keyof Table)[] } = {},
): FeatureRoutes {
  const isOpen = ({ route }: Endpoint): boolean => openToOwners.some((name) => table[name] === route)
  const endpoints = endpointsOf(table, handlers).map((each) => (isOpen(each) ? each : closeToOwners(each)))
  return { table, endpoints }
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
