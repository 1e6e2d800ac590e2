/** Handlers for users, their tokens and their quotas. */
import type { USERS } from '@pinset/endpoints'
import { type Cluster, LOCAL_USER, type OwnerUsage, type UserWithUsage } from '@pinset/interface'

import { done, type Handlers, json, lines } from '../endpoint.ts'

const UNUSED = { pins: 0, bytes: 0, unknownSizes: 0, maxPins: null, maxBytes: null }

export const USER_HANDLERS: Handlers<typeof USERS> = {
  users({ cluster, query: { name }, signal }) {
    const users = async function* (): AsyncGenerator<UserWithUsage> {
      if (name !== undefined) {
        const user = cluster.users.find(name)
        if (user !== undefined) yield { ...(await readUsage(cluster, user.owner, signal)), ...user }
        return
      }

      // A slow client must not keep a view open.
      const usages = await readUsages(cluster)
      for (const user of cluster.users.list()) yield { ...(usages.get(user.owner) ?? UNUSED), ...user }
    }
    return lines(users())
  },

  async addUser({ cluster, body, signal }) {
    const added = await cluster.users.add(body, { signal })
    return json(added, added)
  },

  async me({ cluster, actor, scope, owner, onlyOwner, defaultVisibility: visibility, signal }) {
    const usage = await readUsage(cluster, owner, signal)
    return json({ ...usage, name: actor ?? LOCAL_USER, scope, visibility, seesAllOwners: onlyOwner === undefined })
  },

  async setQuota({ cluster, params, body, signal }) {
    const changed = await cluster.users.setQuota(params.name, body, { signal })
    const usage = await readUsage(cluster, changed.user.owner, signal)
    return json({ ...usage, ...changed.user }, changed)
  },

  rmUser: async ({ cluster, params, signal }) => done(await cluster.users.remove(params.name, { signal })),
  token: ({ token }) => json({ token }),
}

async function readUsage(cluster: Cluster, owner: string, signal: AbortSignal): Promise<OwnerUsage> {
  await using view = await cluster.state({ signal })
  return await view.usage(owner)
}

async function readUsages(cluster: Cluster): Promise<ReadonlyMap<string, OwnerUsage>> {
  await using view = await cluster.state()
  return new Map(await Array.fromAsync(view.usages(), (usage) => [usage.owner, usage] as const))
}
