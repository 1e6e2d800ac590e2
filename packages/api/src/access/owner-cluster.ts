/**
 * The cluster that handlers get for a user with the scope `pin` or `add`. It has only the pins of one owner, so a new
 * route is safe by default.
 *
 * Each method is listed by hand. So a new method of `Cluster` does not compile until somebody has decided what an owner
 * may do with it.
 */
import type {
  Cluster,
  ClusterPeers,
  ClusterPins,
  ClusterRemoved,
  ClusterVersions,
  Scope,
  User,
} from '@pinset/interface'

import { ForbiddenError } from '../failure.ts'
import { restrictOrigins } from '../origins.ts'
import { createQuotaMeter } from '../upload/quota.ts'
import { addRequest, onlyAdds } from './only-adding.ts'
import { ownContent } from './owner-content.ts'
import { countOwn, withOwnCounts } from './owner-counts.ts'
import { ownEvents, withoutCounts } from './owner-events.ts'
import { ownStatus, ownStatuses, recoverOwn } from './owner-status.ts'
import {
  checkOwner,
  countOwnPins,
  findOwn,
  needsAllPins,
  openOwnView,
  type Owned,
  ownVisibility,
} from './owner-view.ts'
import { allAsOwn, pinOwn, writeIf } from './owner-writes.ts'

type Caller = Pick<User, 'owner' | 'scope' | 'visibility'>

/** Creates the cluster for one request of this user. Methods that the user may not call throw `ForbiddenError`. */
export function createOwnerCluster(cluster: Cluster, user: Caller): Cluster {
  const { owner, scope } = user
  const owned = { cluster, owner }
  return {
    ...peerMethods(owned),
    ...pinMethods(owned, user),
    ...versionMethods(owned, user),
    ...removedMethods(owned, scope),
    get invitations() {
      return needsAdmin()
    },
    get users() {
      return needsAdmin()
    },
    visibility: (cid, options) => ownVisibility(owned, cid, options),
    backup: needsAdmin,
    repair: needsAdmin,
    newSecret: needsAdmin,
    isOnHold: () => cluster.isOnHold(),
    denylist: () => cluster.denylist(),
    changeDenyRules: needsAdmin,
    version: () => cluster.version(),
    alerts: () => cluster.alerts().filter(({ feature }) => feature === undefined),
    traffic: () => cluster.traffic(),
    catchUp: (options) => cluster.catchUp(options),
    ready: (options) => cluster.ready(options),
    // The probes tell the verdicts to everybody. But the lost pins may belong to other owners.
    departures: async (options) => ({ ...(await cluster.departures(options)), hasUnreachablePins: false }),
    hasWorkingNode: () => cluster.hasWorkingNode(),
    clusterStatus() {
      const { problems: _problems, ...status } = cluster.clusterStatus()
      return { ...status, members: withoutCounts(status.members) }
    },
    metrics: () => Promise.reject(needsAllPins()),
    watch: (options) => ownEvents(cluster.watch(options), owner),
    changes() {
      throw needsAllPins()
    },
  }
}

function peerMethods(owned: Owned): ClusterPeers {
  const { cluster } = owned
  return {
    id: async (options) => withOwnCounts(await cluster.id(options), await countOwn(owned, { ...options, local: true })),
    async *peers(options) {
      const counts = countOwn(owned, options)
      counts.catch(() => {}) // thrown below
      for await (const info of cluster.peers(options)) yield withOwnCounts(info, await counts)
    },
    memberLogs: (options) => cluster.memberLogs(options),
    connections: (options) => cluster.connections(options),
    identify: needsAdmin,
    addPeer: needsAdmin,
    rmPeer: needsAdmin,
    changeMember: needsAdmin,
    rebalance: needsAdmin,
    transferLeadership: needsAdmin,
  }
}

function pinMethods(owned: Owned, { scope, visibility }: Caller): ClusterPins {
  const { cluster, owner } = owned
  const mayChange = scope === 'pin'

  return {
    checkPinOptions: (options) => cluster.checkPinOptions(restrictOrigins(options)),
    async pin(given, options) {
      const request = restrictOrigins(given)
      if (mayChange) return await pinOwn(owned, request, options)
      return await addRequest(owned, request, { ...options, defaultVisibility: visibility })
    },
    pinMany(requests, options) {
      checkMayChange(scope, 'import a list')
      if (options?.adopt === true) needsAdmin()
      return cluster.pinMany(allAsOwn(owned, requests), { ...options, onlyOwner: owner })
    },
    async unpin(cid, options) {
      checkMayChange(scope, 'remove a pin')
      const own = { ...options, owner: checkOwner(owned, options?.owner) }
      return await writeIf(owned, cid, own, (condition) => cluster.unpin(cid, condition))
    },
    find: (cids, options) => findOwn(owned, cids, options),
    state: (options) => openOwnView(owned, options),
    status: (cid, options) => ownStatus(owned, cid, mayChange ? options : { ...options, missingPaths: false }),
    statusAll: (filter) => ownStatuses(owned, filter),
    recover: (cid, options) => recoverOwn(owned, cid, options),
    async retry(cids, options) {
      const { records } = await findOwn(owned, cids, options)
      const own = cids.filter((_, at) => records[at] !== undefined)
      return await cluster.retry(own, options)
    },
    copies: async (options) => (await countOwn(owned, options)).copies,
    async verify(options) {
      const verified = await cluster.verify(options)
      await using view = await cluster.state({ signal: options?.signal })
      return { ...verified, pins: await countOwnPins(view, owner) }
    },
    content: ownContent(owned, scope),
    async *createImportStream(source, options = {}) {
      using meter = await createQuotaMeter(cluster, owner, options)
      yield* cluster.createImportStream(source, {
        ...options,
        maxNewBytes: meter.maxNewBytes,
        meter: (chunks) => meter.count(chunks),
      })
    },
    setReplication: needsAdmin,
    setDefaultVisibility: needsAdmin,
    collectGarbage: needsAdmin,
    verifyContent: needsAdmin,
  }
}

function versionMethods(owned: Owned, { scope, visibility }: Caller): ClusterVersions {
  const { cluster, owner: onlyOwner } = owned
  return {
    async addVersion(given, options = {}) {
      const request = { ...restrictOrigins(given), owner: checkOwner(owned, given.owner) }
      return await writeIf(owned, request.cid, options, (condition) =>
        cluster.addVersion(request, { ...condition, onlyAdds: scope !== 'pin', defaultVisibility: visibility }),
      )
    },
    async rollback(target, options) {
      checkMayChange(scope, 'roll back')
      return await cluster.rollback({ ...target, owner: checkOwner(owned, target.owner) }, options)
    },
    async rename(target, options) {
      checkMayChange(scope, 'rename')
      return await cluster.rename({ ...target, owner: checkOwner(owned, target.owner) }, options)
    },
    prune(target, options) {
      checkMayChange(scope, 'remove old versions')
      return cluster.prune({ ...target, owner: checkOwner(owned, target.owner) }, options)
    },
    async changeRequest(id, change, options) {
      checkMayChange(scope, 'change a pin')
      return await cluster.changeRequest(id, restrictOrigins(change), { ...options, onlyOwner })
    },
    async rmRequest(id, options) {
      checkMayChange(scope, 'remove a pin')
      return await cluster.rmRequest(id, { ...options, onlyOwner })
    },
  }
}

function removedMethods(owned: Owned, scope: Scope): ClusterRemoved {
  const { cluster } = owned
  return {
    removed: (filter) => cluster.removed({ ...filter, owner: checkOwner(owned, filter?.owner) }),
    async undelete(target, options) {
      checkMayChange(scope, 'bring back a removed pin')
      return await cluster.undelete({ ...target, owner: checkOwner(owned, target.owner) }, options)
    },
  }
}

function checkMayChange(scope: Scope, action: string): void {
  if (scope !== 'pin') throw onlyAdds(action)
}

function needsAdmin(): never {
  throw new ForbiddenError('this needs the scope "admin"; ask an administrator')
}
