/** Steps that publish, deny and follow. */
import assert from 'node:assert/strict'
import { generateKeyPairSync } from 'node:crypto'

import { json, type RawResponse } from '../../../support/peers/index.ts'
import { BYTES, cidOf } from '../contents.ts'
import { checkFollower, checkStranger, LIST_PAUSE_MS, sendFollow } from '../follower-checks.ts'
import { DAY_MS, ownerOf } from '../model.ts'
import { RealCluster } from '../real-cluster.ts'
import { nameOf } from '../steps.ts'
import { startStranger, STRANGER } from '../stranger.ts'
import { clock, DOMAIN, type World } from '../world.ts'
import type { Action } from './action.ts'

/** The keys stay the same, so a follow goes on after `unpublish` and `publish`. */
const KEYS = { ipns: createKey(), list: createKey() }

/** The administrator publishes the name of a user. Other users try this with `owner`. */
export const publish: Action = (world, choices) => {
  const { home, model } = world
  const { address, allowSecrets } = choices
  const user = choices.owner === undefined ? 'root' : choices.user
  const name = nameOf(choices)
  // An administrator may give the public list a domain, but the model does not know its versions.
  if (name === 'pinset:internal/pinset-list') return undefined

  const newest = model.newest(name)
  const shown = model.versions(name).findLast((pin) => !pin.isPartial)
  const published = [newest, shown].filter((pin) => pin !== undefined)
  const target = { name: choices.name, owner: ownerOf(name) }

  return {
    mustRefuse: {
      'only administrators publish': user !== 'root',
      'the name has no version': newest === undefined,
      'the cluster is on hold': model.isOnHold,
      'the key has another name': address === 'ipns' && name !== (model.state.sites.get('ipns') ?? name),
    },
    mayRefuse: {
      'a file .env would become public': published.some(({ content }) => content === 'secret') && !allowSecrets,
      'absent content cannot be checked': published.some(({ content }) => content === 'absent'),
      'the public list has this name': address === 'ipns' && choices.name === 'pinset-list',
      'the newest version is partial': newest !== shown,
    },
    send: () =>
      address === 'domain'
        ? home.ask(user, `POST /domains/${DOMAIN}`, {
            query: { ...target, replace: true, 'allow-secrets': allowSecrets },
          })
        : home.ask(user, 'POST /publications', {
            json: {
              ...target,
              owner: target.owner === 'local' ? '' : target.owner,
              private_key: KEYS.ipns,
              allow_secrets: allowSecrets,
            },
          }),
    onSuccess(response) {
      if (address === 'ipns') notePublication(world, 'ipns', response)
      model.state.sites.set(address, name)
      model.choose(name, { visibility: 'public' })
      for (const pin of published) {
        model.wish({ ...pin, is: 'present', visibility: 'public', mayPublish: true, mayPublishSecrets: allowSecrets })
      }
    },
  }
}

export const unpublish: Action = ({ home, model, ipnsNames }, { address }) => {
  const path = address === 'domain' ? `/domains/${DOMAIN}` : `/publications/${ipnsNames.get('ipns')}?delete-key=true`

  return {
    mustRefuse: { 'nothing is published there': !model.state.sites.has(address) },
    send: () => home.ask('root', `DELETE ${path}`),
    onSuccess: () => void model.state.sites.delete(address),
  }
}

export const publishList: Action = (world) => ({
  mustRefuse: { 'a cluster on hold signs nothing': world.model.isOnHold },
  send: () => world.home.ask('root', 'POST /publications', { json: { is_list: true, private_key: KEYS.list } }),
  onSuccess(response) {
    notePublication(world, 'list', response)
    world.model.state.hasPublicList = true
  },
})

export const deny: Action = ({ home, model }, { user, content }) => ({
  mustRefuse: { 'only administrators deny': user !== 'root' },
  send: () => home.ask(user, 'POST /denylist', { json: { rules: [`/ipfs/${cidOf(content)}`] } }),
  onSuccess: () => void model.state.denied.add(content),
})

export const allow: Action = ({ home, model }) => {
  const rules = [...model.state.denied].map((content) => `/ipfs/${cidOf(content)}`)
  if (rules.length === 0) return undefined

  return {
    send: () => home.ask('root', 'POST /denylist', { json: { rules, remove: true } }),
    onSuccess: () => model.state.denied.clear(),
  }
}

export const follow: Action = (world, { role, maxPins }) => {
  const { model, follower, ipnsNames } = world
  const ipnsName = ipnsNames.get(role === 'mirror' ? 'ipns' : 'list')
  if (follower.follows.has(role) || (role !== 'box' && ipnsName === undefined)) return undefined

  const isDue = role === 'box' || follower.due(role).length > 0
  return {
    mustRefuse: { 'the source is on hold': model.isOnHold },
    mayRefuse: { 'the name may have no record, or no content': !isDue },
    async send() {
      if (role === 'volunteer') clock.hurry(LIST_PAUSE_MS)
      if (isDue && role !== 'box') await world.eventually(() => checkSigned(world, role))

      world.friend ??= await RealCluster.start(1)
      return await sendFollow(world, world.friend, role, maxPins)
    },
    async onSuccess() {
      follower.follows.set(role, { maxPins, copies: new Map(), lastCopies: new Set() })
      await checkFollower(world)
    },
  }
}

/** The stranger publishes an edition, and the friend polls. */
export const followStranger: Action = (world, { partial }) => ({
  async send() {
    world.friend ??= await RealCluster.start(1)
    world.stranger ??= await startStranger()
    await world.stranger.publish({ isComplete: !partial })

    const source = `${world.stranger.url}${world.stranger.path}`
    return await world.friend.ask('root', 'POST /follows', { json: { name: STRANGER, source, every_ms: DAY_MS } })
  },
  onSuccess: () => checkStranger(world),
})

export const poll: Action = (world) => world.friend && { send: () => checkFollower(world) }

/** The friend uploads a private folder with the name of a follow. */
export const addAtFriend: Action = ({ friend, follower }, { role }) =>
  friend && {
    mayRefuse: { 'the content is denied': follower.denied.has('secret') },
    send: () => friend.addCar('root', BYTES.secret.car, { name: role }),
    onSuccess: () => void follower.uploads.add(role),
  }

export const denyAtFriend: Action = ({ friend, follower }, { content }) =>
  friend && {
    send: () => friend.ask('root', 'POST /denylist', { json: { rules: [`/ipfs/${cidOf(content)}`] } }),
    onSuccess: () => void follower.denied.add(content),
  }

async function checkSigned({ home, model }: World, role: 'mirror' | 'volunteer'): Promise<void> {
  const all = await home.read<{ is_list: boolean; value: string; problem: string }>('root', 'GET /publications')
  const { value, problem } = all.find((each) => each.is_list === (role === 'volunteer')) ?? {}
  const content = role === 'mirror' ? model.promisedAt('ipns') : undefined
  assert(
    value?.startsWith(`/ipfs/${content ? cidOf(content) : ''}`),
    `a name is not signed: that of the ${role}; ${problem || 'no problem is reported'}`,
  )
}

function notePublication({ ipnsNames, model }: World, key: 'ipns' | 'list', response: RawResponse | void): void {
  assert(response)
  ipnsNames.set(key, String(json(response)['ipns_name']))
  model.outdated.delete(key)
}

/** An Ed25519 key as from `ipfs key export`, in base64. */
function createKey(): string {
  const { d = '', x = '' } = generateKeyPairSync('ed25519').privateKey.export({ format: 'jwk' })
  const header = Buffer.from('08011240', 'hex')
  return Buffer.concat([header, Buffer.from(d, 'base64url'), Buffer.from(x, 'base64url')]).toString('base64')
}
