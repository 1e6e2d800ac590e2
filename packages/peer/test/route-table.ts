/** Every route of the three APIs, for the tests of promises that all routes must keep. */
import { PINNING_SERVICE, REST, type RouteDefinition } from '@pinset/endpoints'

import type { ApiName } from '../../../test/support/peers/index.ts'
import { COMMANDS, KUBO_ROUTES, toRoute } from '../../api/src/ipfs-proxy/commands.ts'

export interface NamedRoute {
  readonly api: ApiName
  readonly name: string
  readonly route: RouteDefinition
}

/** For each API and each decision, the names of its routes, with white space between them. */
export type Decisions<Decision extends string> = Readonly<Record<ApiName, Partial<Record<Decision, string>>>>

const TABLES: Readonly<Record<ApiName, Readonly<Record<string, RouteDefinition>>>> = {
  api: REST,
  pinningService: { ...PINNING_SERVICE, token: REST.token },
  ipfsProxy: {
    ...Object.fromEntries(Object.entries(COMMANDS).map(([name, command]) => [name, toRoute(name, command)])),
    ...Object.fromEntries(KUBO_ROUTES.map((route) => [route.path.slice('/api/v0/'.length), route])),
  },
}

export const ALL_ROUTES: readonly NamedRoute[] = Object.entries(TABLES).flatMap(([api, table]) =>
  Object.entries(table).map(([name, route]) => ({ api: api as ApiName, name, route })),
)

export function findDecision<Decision extends string>(
  decisions: Decisions<Decision>,
  { api, name }: Pick<NamedRoute, 'api' | 'name'>,
): Decision | undefined {
  const ofApi = decisions[api]
  return (Object.keys(ofApi) as Decision[]).find((decision) => ofApi[decision]?.split(/\s+/u).includes(name))
}

/** The path of a route, with these values for its parameters. */
export function fillPath({ path }: RouteDefinition, values: Readonly<Record<string, string>>): string {
  return path.replaceAll(/:([a-z]+)|\*/gu, (_part, name?: string) => values[name ?? '*'] ?? '')
}
