/** Steps that remove pins, and bring them back. */
import assert from 'node:assert/strict'

import { cidOf } from '../contents.ts'
import { describe, ownerOf } from '../model.ts'
import { type Choices, isResponsible, nameOf } from '../steps.ts'
import type { World } from '../world.ts'
import { type Action, chooseVersion, lacksRightToChange, type Plan } from './action.ts'
import { cannotPlace } from './space.ts'

export const remove: Action = ({ home, model }, choices) => {
  const pin = chooseVersion(model, choices)
  if (pin === undefined) return undefined

  return {
    mustRefuse: lacksRightToChange(choices.user, pin.name),
    send: () => home.ask(choices.user, `DELETE /requests/${home.lineOf(pin).id}`),
    onSuccess: () => model.remove([pin]),
  }
}

export const removeByService: Action = ({ home, model }, choices) => {
  const pin = chooseVersion(model, choices)
  if (pin === undefined) return undefined

  const { user, name } = choices
  const { id, successor } = home.lineOf(pin)
  return {
    mustRefuse: {
      ...lacksRightToChange(user, pin.name),
      'this API has only own pins': pin.name !== nameOf({ user, name }),
    },
    mayRefuse: { 'the pin is replaced already': successor !== null },
    send: () => home.ask(user, `DELETE /pins/${id}`, { api: 'pinningService' }),
    onSuccess: () => model.remove([pin]),
  }
}

export const unpin: Action = (world, choices) =>
  planUnpin(world, choices, () => world.home.write(choices, `DELETE /pins/${cidOf(choices.content)}`))

export const unpinByProxy: Action = (world, choices) =>
  planUnpin(world, choices, () => world.home.ask(choices.user, `POST /api/v0/pin/rm?arg=${cidOf(choices.content)}`))

export const prune: Action = ({ home, model }, choices) => {
  const name = nameOf(choices)
  const newest = model.newest(name)
  if (newest === undefined) return undefined

  const query = { name: choices.name, owner: choices.owner, keep: choices.keep || 1 }
  return {
    mustRefuse: lacksRightToChange(choices.user, name),
    send: () => home.ask(choices.user, 'POST /names/prune', { query }),
    onSuccess: () => model.wish({ ...newest, is: 'present', keep: query.keep }),
  }
}

/** What was removed in the last seven days is listed. It comes back private, and removes nothing. */
export const bringBack: Action = (world, { user, age }) => {
  const { home, model } = world
  const removed = [...model.state.removed.keys()]
    .filter(({ name, content }) => !model.versions(name).some((pin) => pin.content === content))
    .toReversed()
  const pin = removed[age % removed.length]
  if (pin === undefined) return undefined

  const { name, content } = pin
  const { visibility, keep } = model.settings(name)
  const versions = model.versions(name)
  const shards = model.onceSharded.has(content) ? 'allowed' : undefined
  return {
    mustRefuse: { ...lacksRightToChange(user, name), 'the content has never arrived': content === 'absent' },
    mayRefuse: {
      ...cannotPlace(world, content, pin.copies),
      'the content is deleted': !model.stored.has(content),
      'the content is denied': model.state.denied.has(content),
      'the quota is used up': model.room(name) <= 0,
      'the name is public': visibility === 'public',
      'the name keeps no more versions': versions.length >= (keep || Infinity),
      'the name may have begun again': versions.length > 0,
    },
    async send() {
      const query = { owner: ownerOf(name), cid: cidOf(content) }
      const listed = await home.read<{ id: string; name: string }>('root', 'GET /removed', { query })
      const line = listed.find((each) => `${query.owner}/${each.name}` === name)
      assert(line, `a removed pin is not listed: ${describe(pin)}`)

      return await home.ask(user, `POST /removed/${line.id}`, { query: { owner: query.owner } })
    },
    onSuccess: () => model.wish({ name, content, is: 'present', visibility: 'private', shards }),
  }
}

/** An administrator removes the pins of all owners, and other users only their own. */
function planUnpin({ model }: World, choices: Choices, send: Plan['send']): Plan {
  const { user, content } = choices
  const pins = model.pins.filter((pin) => pin.content === content && isResponsible(user, pin.name))

  return {
    mustRefuse: { ...lacksRightToChange(user, nameOf(choices)), 'the user has no such pin': pins.length === 0 },
    send,
    onSuccess: () => model.remove(pins),
  }
}
