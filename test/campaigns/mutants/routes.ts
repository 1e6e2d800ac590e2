/** Mutants of the promises that all routes keep. The tests of the table of routes must find each of them. */
import type { Mutant } from './mutant.ts'

/** By file, and then by the end of the id. */
type Edits = Readonly<Record<string, Readonly<Record<string, readonly [find: string, replace: string]>>>>

const OWNER: Edits = {
  'packages/api/src/server/routes.ts': {
    cluster: ['createOwnerCluster(cluster, { owner, scope, visibility: user?.visibility })', 'cluster'],
  },
  'packages/api/src/feature-routes.ts': {
    feature: ['call.onlyOwner === undefined', 'true'],
  },
  'packages/sharing/src/domains/feature.ts': {
    domains: ['selectedOwner(call, query.owner)', 'query.owner'],
  },
  'packages/api/src/rest/requests.ts': {
    upload: ['selectedOwner(call, query.owner)', 'query.owner'],
  },
  'packages/api/src/upload/pin-list.ts': {
    line: ['request.owner === onlyOwner', 'true'],
  },
  'packages/api/src/access/owner-cluster.ts': {
    unpin: ['checkOwner(owned, options?.owner)', 'options?.owner ?? owner'],
    'unpin-all': ['checkOwner(owned, options?.owner)', 'options?.owner && checkOwner(owned, options.owner)'],
    version: ['checkOwner(owned, given.owner)', 'given.owner'],
    rollback: [
      'rollback({ ...target, owner: checkOwner(owned, target.owner)',
      'rollback({ ...target, owner: target.owner',
    ],
    rename: ['rename({ ...target, owner: checkOwner(owned, target.owner)', 'rename({ ...target, owner: target.owner'],
    prune: ['prune({ ...target, owner: checkOwner(owned, target.owner)', 'prune({ ...target, owner: target.owner'],
    undelete: [
      'undelete({ ...target, owner: checkOwner(owned, target.owner)',
      'undelete({ ...target, owner: target.owner',
    ],
    removed: ['checkOwner(owned, filter?.owner)', 'filter?.owner'],
    change: ['(change), { ...options, onlyOwner }', '(change), options'],
    remove: ['rmRequest(id, { ...options, onlyOwner }', 'rmRequest(id, options'],
    replace: ['{ ...options, onlyOwner: owner }', 'options'],
    import: ['allAsOwn(owned, requests)', 'requests'],
    retry: ['records[at] !== undefined', 'true'],
    events: ['ownEvents(cluster.watch(options), owner)', 'cluster.watch(options)'],
    metrics: ['Promise.reject(needsAllPins())', 'cluster.metrics()'],
    copies: ['(await countOwn(owned, options)).copies', 'await cluster.copies(options)'],
    verify: ['await countOwnPins(view, owner)', 'verified.pins'],
    id: [
      'withOwnCounts(await cluster.id(options), await countOwn(owned, { ...options, local: true }))',
      'await cluster.id(options)',
    ],
    peers: ['withOwnCounts(info, await counts)', 'info'],
    visibility: ['ownVisibility(owned, cid, options)', 'cluster.visibility(cid, options)'],
  },
  'packages/api/src/access/owner-status.ts': {
    recover: ['infos = own === undefined', 'infos = false'],
    status: ['await narrowToOwner(owned, batch, signal)', 'batch'],
    'one-status': ['await findOwn(owned, cids, { signal })', 'await owned.cluster.find(cids, { signal })'],
  },
  'packages/api/src/access/owner-writes.ts': {
    pin: ['checkOwner(owned, request.owner)', 'request.owner'],
    condition: ['ownedBy(record, owner) === undefined', 'false'],
  },
  'packages/api/src/access/only-adding.ts': {
    add: ['checkOwner(owned, request.owner)', 'void 0'],
  },
  'packages/api/src/access/owner-view.ts': {
    find: ['records.map((record) => ownedBy(record, owner)', 'records.map((record) => record'],
    'view-find': ['(cids)).map((record) => ownedBy(record, owner)', '(cids)).map((record) => record'],
    'view-pins': ['own = ownedBy(record, owner)', 'own = record'],
    'view-name': ['!own.requests.some(({ name }) => name === select.name)', 'false'],
    'view-range': ['checkOwner(owned, range.select.owner)', 'void 0'],
    'view-select': ['checkOwner(owned, select.owner)', 'void 0'],
    'view-requests': ['{ ...select, owner }', 'select'],
    'view-successors': ['request.owner === owner', 'true'],
    'view-settings': ['checkOwner(owned, each.owner)', 'each.owner'],
    'view-usage': ['usage(checkOwner(owned, asked)', 'usage(asked'],
    'view-allocations': ['allocations(checkOwner(owned, asked)', 'allocations(asked'],
  },
  'packages/api/src/access/owner-content.ts': {
    open: ["await check(root, 'root-block', options)", 'void 0'],
    blocks: ["await check(cid, 'root-block', options)", 'void 0'],
    'blocks-pin': ["await check(pin, cids.every(isPin) ? 'root-block' : 'whole-dag', options)", 'void 0'],
    'blocks-within': ['{ ...options, within: pin }', 'options'],
  },
  'packages/api/src/pinning-service/handlers.ts': {
    service: ['request.owner === owner', 'true'],
  },
  'packages/api/src/pinning-service/list-requests.ts': {
    'service-list': ['(request) => request.owner === owner', '(request) => true'],
  },
}

const KEY: Edits = {
  'packages/api/src/server/idempotency-key.ts': {
    ignored: ["effectOf(route) === 'read'", 'route.idempotencyKey === undefined'],
    options: ['option !== undefined', 'false'],
  },
  'packages/api/src/rest/pins.ts': {
    dropped: [
      '{ actor, signal, ifModifiedIndex: query.ifModifiedIndex, idempotencyKey }',
      '{ actor, signal, ifModifiedIndex: query.ifModifiedIndex }',
    ],
    expiry: ['chosenPinOptions(query, 0)', 'chosenPinOptions(query, Date.now())'],
  },
  'packages/api/src/access/only-adding.ts': {
    'only-adding': ['{ ...options, ...condition }', '{ ...options, ...condition, idempotencyKey: undefined }'],
  },
  'packages/catalog/src/versions/write-version.ts': {
    'removes-again': ['if (!isRepeated)', 'if (true)'],
  },
}

const BEHIND: Edits = {
  'packages/api/src/server/routes.ts': {
    'not-found': ['throw isStale &&', 'throw false &&'],
    silent: ['if (isStale)', 'if (false)'],
  },
  'packages/api/src/access/owner-content.ts': {
    content: ['!isCurrent', 'false'],
  },
}

const FIELD: Edits = {
  'packages/api/src/server/json-body.ts': {
    ignored: ['unknown === undefined', 'true'],
  },
}

export const routeMutants: readonly Mutant[] = [
  ...toMutants('route-owner', OWNER, {
    harm: 'A user sees or changes the pins of another owner.',
    test: { file: 'packages/peer/test/owners-routes.long.test.ts' },
  }),
  ...toMutants('route-key', KEY, {
    harm: 'A repeated write takes effect again, or is reported as failed.',
    test: { file: 'packages/peer/test/routes.long.test.ts', name: 'Idempotency-Key' },
  }),
  ...toMutants('route-behind', BEHIND, {
    harm: 'A peer that is behind says that a pin does not exist.',
    test: { file: 'packages/peer/test/routes.long.test.ts', name: 'lost its leader' },
  }),
  ...toMutants('route-field', FIELD, {
    harm: 'A misspelt quota gives a user without a limit.',
    test: { file: 'packages/peer/test/routes.long.test.ts', name: 'unknown field' },
  }),
]

function toMutants(group: string, edits: Edits, shared: Pick<Mutant, 'harm' | 'test'>): Mutant[] {
  return Object.entries(edits).flatMap(([file, byName]) =>
    Object.entries(byName).map(([name, [find, replace]]) => ({
      id: `${group}-${name}`,
      file,
      find,
      replace,
      ...shared,
    })),
  )
}
