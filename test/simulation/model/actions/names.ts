/** Steps that read, import, change and rename pins. */
import assert from 'node:assert/strict'

import { lines, type RawResponse } from '../../../support/peers/index.ts'
import { cidOf } from '../contents.ts'
import { DAY_MS, isUnnamed } from '../model.ts'
import { isSuccess } from '../real-cluster.ts'
import { isResponsible, nameOf } from '../steps.ts'
import { type Action, chooseVersion, lacksRightToChange, settingsQuery } from './action.ts'
import { cannotPlace, canSend, fits, provide } from './space.ts'

/** Users see and read only their own pins. A read of unknown content must not make it public later. */
export const read: Action = ({ home, model }, { user, content }) => {
  const visible = home.listed.filter(({ pin }) => user === 'reader' || isResponsible(user, pin.name))
  const hasPin = visible.some(({ pin }) => pin.content === content)

  return {
    mustRefuse: { 'the user may only add': user === 'ci' },
    mayRefuse: {
      'the user has no such pin': !hasPin,
      'the content is absent or on its way': content === 'absent' || home.peers.length > 1,
      'the content is denied': model.state.denied.has(content),
    },
    async send() {
      const seen = await home.readRequests(user)
      assert(idsOf(seen) === idsOf(visible), `a user sees the wrong pins: ${user}`)

      for (const { owner } of user === 'reader' ? [] : await home.read<{ owner: string }>(user, 'GET /removed')) {
        assert(isResponsible(user, `${owner}/`), `a user sees what others have removed: ${user}`)
      }

      const query = {
        cids: cidOf(content),
        pin: hasPin ? cidOf(content) : undefined,
        'wait-ms': model.stored.has(content) ? undefined : 20,
      }
      return await home.ask(user, 'GET /blocks', { query })
    },
  }
}

/** The line of a list is no wish to publish, to change settings, or to remove old versions. */
export const importLine: Action = (world, choices) => {
  const { home, model } = world
  const { user, owner, content, visibility, merge, date } = choices
  if (!canSend(world, content) || !fits(model, content)) return undefined

  const name = nameOf(choices)
  const clashes = model.hasSettings(name) && !merge
  const timestamp = date && new Date(Date.now() + (date === 'past' ? -100 : 100) * DAY_MS).toISOString()
  const body = `${JSON.stringify({ cid: cidOf(content), name: choices.name, visibility, timestamp })}\n`

  return {
    mustRefuse: {
      ...lacksRightToChange(user, name),
      'the name has settings': clashes && !model.versions(name).some((pin) => pin.content === content),
    },
    mayRefuse: {
      ...cannotPlace(world, content, model.settings(name).copies),
      'the name has settings, and this content': clashes,
      'the name is published': [...model.state.sites.values()].includes(name) && !merge,
      'a public name would become empty': content === 'empty' && model.settings(name).visibility === 'public',
      'the content is denied': model.state.denied.has(content),
      'the quota is used up': model.room(name) <= 0,
      'private content would become public unasked':
        model.settings(name).visibility === 'public' && !model.isPublic(content),
    },
    async send() {
      await provide(world, content)
      return withRefusedLines(await home.ask(user, 'POST /pins', { query: { owner, merge }, body }))
    },
    onSuccess() {
      model.oncePlain.add(content)
      if (!clashes) model.wish({ name, content, is: 'present' })
    },
  }
}

/** An import of the user's own export changes nothing, in any order. */
export const importExport: Action = ({ home, model }, { user }) => {
  if (user === 'ci' || user === 'reader' || !model.pins.some(({ name }) => isResponsible(user, name))) return undefined

  return {
    mayRefuse: { 'a pin has expired': model.pins.some(({ expiresMs }) => expiresMs < model.nowMs) },
    async send() {
      const exported = await home.read<object>(user, 'GET /state')
      const body = exported
        .map((line) => `${JSON.stringify(line)}\n`)
        .toReversed()
        .join('')
      return withRefusedLines(await home.ask(user, 'POST /pins', { body }))
    },
  }
}

/** `pinset pin set`. A change of the newest version also changes the settings of its name. */
export const change: Action = (world, given) => {
  const { home, model } = world
  const pin = chooseVersion(model, given)
  if (pin === undefined) return undefined

  const isNewest = pin === model.newest(pin.name)
  const opposite = pin.visibility === 'public' ? 'private' : 'public'
  const choices = (given.keep ?? given.copies) === undefined ? ({ visibility: opposite, ...given } as const) : given
  const { user, visibility, keep, copies, allowSecrets } = choices
  const mayPublish = visibility === 'public'

  return {
    mustRefuse: lacksRightToChange(user, pin.name),
    mayRefuse: {
      ...cannotPlace(world, pin.content, copies ?? pin.copies),
      'a file .env would become public': mayPublish && pin.content === 'secret' && !allowSecrets,
      'absent content cannot be checked': mayPublish && pin.content === 'absent',
      'only the newest version has a retention': keep !== undefined && !isNewest,
    },
    send: () => home.ask(user, `POST /requests/${home.lineOf(pin).id}`, { query: settingsQuery(choices) }),
    onSuccess() {
      model.choose(pin.name, isNewest ? choices : { keep })
      // The new retention may remove the changed version itself.
      model.wish({
        ...pin,
        is: keep && !isNewest ? 'optional' : 'present',
        visibility,
        copies,
        keep,
        mayPublish,
        mayPublishSecrets: allowSecrets,
      })
    },
  }
}

export const rename: Action = ({ home, model }, choices) => {
  const { user, owner, name } = choices
  const to = name === 'site' ? 'docs' : 'site'
  const [source, target] = [nameOf(choices), nameOf({ ...choices, name: to })]

  return {
    mustRefuse: {
      ...lacksRightToChange(user, source),
      'the name has no version': isUnnamed(source) || model.newest(source) === undefined,
      'the new name has versions': model.newest(target) !== undefined,
      'the new name is published': [...model.state.sites.values()].includes(target),
    },
    send: () => home.ask(user, 'POST /names/rename', { query: { owner, name, to } }),
    onSuccess: () => model.rename(source, target),
  }
}

/** An import reports refused lines in the body of a successful response. */
function withRefusedLines(response: RawResponse): RawResponse {
  const isRefused = isSuccess(response) && lines(response).flatMap((report) => report['refused'] ?? []).length > 0
  return isRefused ? { ...response, status: 409 } : response
}

function idsOf(requests: readonly { readonly id: string }[]): string {
  return requests.map(({ id }) => id).join()
}
