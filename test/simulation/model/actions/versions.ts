/** All ways to write a version. They have the same promises, in `planVersion`. */
import { blocksToCar, multipart, type RawRequest } from '../../../support/peers/index.ts'
import { BYTES, cidOf } from '../contents.ts'
import { type Content, DAY_MS, isUnnamed, type Model, ownerOf, type Pin, type Wish } from '../model.ts'
import { type Choices, nameOf } from '../steps.ts'
import type { World } from '../world.ts'
import { type Action, chooseVersion, lacksRightToAdd, lacksRightToChange, type Plan, settingsQuery } from './action.ts'
import { cannotPlace, canSend, fits, isFilm, provide } from './space.ts'

const AS_FOLDER = { 'wrap-with-directory': true, 'cid-version': 1 }

export const add: Action = (world, choices) => {
  const files = filesOf(choices.content)
  const query = { ...versionQuery(choices), ...AS_FOLDER }
  return (
    files && planVersion(world, choices, 'upload', () => world.home.ask(choices.user, 'POST /add', { ...files, query }))
  )
}

export const addCar: Action = (world, choices) => {
  const { user, name, content } = choices
  if (content === 'pair' && name === '') return undefined

  return planVersion(world, choices, 'upload', () => world.home.addCar(user, BYTES[content].car, versionQuery(choices)))
}

export const addByProxy: Action = (world, choices) => {
  const files = filesOf(choices.content)
  const request = { ...files, query: { 'pin-name': choices.name, ...AS_FOLDER } }
  return files && planVersion(world, choices, 'upload', () => world.home.ask(choices.user, 'POST /api/v0/add', request))
}

/** A part of a split CAR file has a placeholder instead of a root. It is no version. */
export const addCarPart: Action = ({ home }, choices) => ({
  mayRefuse: { 'a part has no root': true },
  send: () => home.addCar(choices.user, blocksToCar(['bafkqaaa'], BYTES.blue.blocks), versionQuery(choices)),
})

export const pin: Action = (world, choices) => {
  const line = `POST /pins/${cidOf(choices.content)}`
  return planVersion(world, choices, 'cid', () => world.home.write(choices, line, versionQuery(choices)))
}

export const pinPath: Action = (world, choices) => {
  const { home, model } = world
  const hasAlbum = model.versions(nameOf(choices)).some(({ content }) => content === 'album')
  if (!hasAlbum) return undefined

  const send = () => home.write(choices, `POST /pins/ipfs/${cidOf('album')}/red`, versionQuery(choices))
  return extend(planVersion(world, { ...choices, content: 'red' }, 'cid', send), {
    mayRefuse: { 'the user may not read the folder': choices.user === 'ci' },
  })
}

export const pinByProxy: Action = (world, choices) => {
  const query = { arg: cidOf(choices.content), name: choices.name }
  return planVersion(world, choices, 'cid', () => world.home.ask(choices.user, 'POST /api/v0/pin/add', { query }))
}

export const pinByService: Action = (world, choices) => {
  const request = { api: 'pinningService', json: { cid: cidOf(choices.content), name: choices.name } } as const
  return planVersion(world, choices, 'cid', () => world.home.ask(choices.user, 'POST /pins', request))
}

export const updateByProxy: Action = (world, choices) => {
  const { home, model } = world
  const old = model.newest(nameOf(choices))
  // This API names only the old CID, so that CID must not have several names.
  const same = model.pins.filter(({ content }) => content === old?.content)
  if (old === undefined || same.some(({ name }) => name !== old.name)) return undefined

  const line = `POST /api/v0/pin/update?arg=${cidOf(old.content)}&arg=${cidOf(choices.content)}`
  return extend(
    planVersion(world, choices, 'cid', () => home.ask(choices.user, line)),
    {
      mustRefuse: lacksRightToChange(choices.user, old.name),
      onSuccess: () => model.replace(same),
    },
  )
}

export const replaceByService: Action = (world, choices) => {
  const { home, model } = world
  const old = model.newest(nameOf(choices))
  if (old === undefined) return undefined

  const request = { api: 'pinningService', json: { cid: cidOf(choices.content) } } as const
  const send = () => home.ask(choices.user, `POST /pins/${home.lineOf(old).id}`, request)
  return extend(planVersion(world, choices, 'cid', send), {
    mustRefuse: lacksRightToChange(choices.user, old.name),
    mayRefuse: {
      'the pin is replaced already': home.lineOf(old).successor !== null,
      'the content is partial': model
        .versions(old.name)
        .some((pin) => pin.content === choices.content && pin.isPartial),
    },
    onSuccess: () => model.replace([old]),
  })
}

export const rollback: Action = (world, choices) => {
  const { home, model } = world
  const old = chooseVersion(model, { ...choices, age: choices.age + 1 })
  if (old === undefined || isUnnamed(old.name)) return undefined

  const query = { name: choices.name, owner: choices.owner, version: home.lineOf(old).version }
  const send = () => home.ask(choices.user, 'POST /names/rollback', { query })
  return extend(planVersion(world, { ...choices, content: old.content, allowEmpty: true }, 'cid', send), {
    mustRefuse: lacksRightToChange(choices.user, old.name),
  })
}

function planVersion(world: World, choices: Choices, way: 'upload' | 'cid', send: Plan['send']): Plan | undefined {
  const { model } = world
  const { user, content, ifNewest, source } = choices
  if (!canSend(world, content)) return undefined
  if (way === 'upload' ? content === 'absent' : !fits(model, content)) return undefined

  const name = nameOf(choices)
  const settings = model.settings(name)
  const newest = model.newest(name)
  const { visibility = settings.visibility, keep = settings.keep, copies = settings.copies } = choices

  const lastComplete = model.versions(name).findLast((pin) => !pin.isPartial) ?? newest
  const isRepeated = newest?.content === content
  const isDenied = model.state.denied.has(content)
  const publishes =
    visibility === 'public' && !model.pins.some((each) => each.content === content && each.visibility === 'public')
  // A public name is a wish to publish uploads. It is no wish to publish what is private in the cluster already.
  const mayPublish = choices.visibility === 'public' || (visibility === 'public' && way === 'upload')
  const empties = content === 'empty' && newest !== undefined && !isRepeated && !choices.allowEmpty
  const staysPublic = settings.visibility === 'public' && visibility === 'public'
  const isGuarded = Boolean(keep) || settings.source !== undefined || staysPublic
  const mayHavePlainPins = model.versions(name).some((pin) => model.oncePlain.has(pin.content))
  const mayShareBlocks = !isUnnamed(name) && model.versions(name).some((pin) => isFilm(pin.content))
  const setsOptions = [choices.visibility, choices.keep, choices.copies, choices.expires].some(
    (each) => each !== undefined,
  )
  // With a label, the options belong to this pin alone.
  const chosen =
    way === 'cid' ? choices.keep : (choices.keep ?? source ?? (isUnnamed(name) ? undefined : choices.visibility))
  const isLabel = chosen === undefined && !model.hasSettings(name)
  const mayWeaken = isLabel && (choices.copies !== undefined || choices.expires === true)
  const own = model.pins.filter((each) => each.content === content && ownerOf(each.name) === ownerOf(name))
  const meant = mayWeaken ? own.filter((each) => isUnnamed(name) || isUnnamed(each.name) || each.name === name) : []
  const shards = way === 'upload' ? expectShards(model, choices) : undefined

  return {
    mustRefuse: {
      ...lacksRightToAdd(user, name),
      'the content is denied': isDenied && !model.isWanted(content),
      'the store is full': !fits(model, content),
      'the newest version is another one':
        ifNewest !== undefined && ifNewest !== (newest?.content ?? 'none') && !isRepeated,
      'the name has another source': source !== undefined && source !== (settings.source ?? source) && !isRepeated,
      'an empty version would replace content': empties && isGuarded && newest.content !== 'absent',
      'the user may not publish': user === 'ci' && publishes && !isRepeated,
      'the user may not hide a public name':
        user === 'ci' && newest !== undefined && settings.visibility === 'public' && visibility === 'private',
      'the user may not change the retention':
        user === 'ci' && newest !== undefined && (keep ?? 0) !== (settings.keep ?? 0),
    },
    mayRefuse: {
      ...cannotPlace(world, content, copies),
      'an upload needs room also for known blocks':
        way === 'upload' && content === 'archive' && model.isWanted(content),
      'the content is denied, but has a pin': isDenied,
      'a stronger pin would take the effect from an option': meant.length > 0,
      'the quota is used up': model.room(name) <= 0,
      'private content would become public unasked': publishes && !mayPublish,
      'a file .env would become public': visibility === 'public' && content === 'secret' && !choices.allowSecrets,
      'absent content cannot be checked': content === 'absent' && visibility === 'public',
      'the first retention would remove plain pins': Boolean(keep) && !settings.keep && mayHavePlainPins,
      'the first retention would remove versions without a source':
        Boolean(keep) &&
        !settings.keep &&
        source !== undefined &&
        settings.source === undefined &&
        newest !== undefined,
      'the version is empty': empties,
      'the version has lost most of its bytes':
        way === 'upload' && lastComplete?.content === 'archive' && content !== 'archive' && !choices.allowEmpty,
      'a pin of outside content would be public':
        user === 'ci' && way === 'cid' && (content === 'absent' || !model.isWanted(content)),
      'the same content comes from another source': source !== undefined && isRepeated,
      'the user may only add': user === 'ci' && (setsOptions || visibility === 'public'),
      'only a name has versions': isUnnamed(name) && (keep ?? ifNewest ?? source ?? choices.partial) !== undefined,
    },
    async send() {
      if (way === 'cid') await provide(world, content)
      else if (isFilm(content) && (fits(model, content) || mayShareBlocks)) model.giveUpRemovedContent()
      if (content === 'archive') model.giveUpRemovedContent()
      return await send()
    },
    onSuccess() {
      const isPlain = way === 'cid' && isLabel
      if (isPlain || isUnnamed(name)) model.oncePlain.add(content)
      if (!isLabel) model.choose(name, user === 'ci' && newest !== undefined ? { source } : settingsOf(choices))

      const permissions = { mayPublish, mayPublishSecrets: choices.allowSecrets, mayExpire: choices.expires }
      // The same content again is no new version, so it may keep its own visibility.
      const isKept = isRepeated && choices.visibility === undefined && newest.visibility !== visibility
      const only = way === 'cid' && isUnnamed(name) && own.length === 1 ? meant[0] : undefined
      if (only !== undefined && !model.hasSettings(only.name) && isStronger(only, choices, model)) {
        return model.wish({ ...only, is: 'present', visibility: choices.visibility, copies, ...permissions })
      }

      model.wish({
        replacesUnnamed: way === 'cid' && mayWeaken,
        name,
        content,
        is: 'newest',
        visibility: isKept ? undefined : visibility,
        copies,
        shards,
        keep: model.settings(name).keep,
        ...permissions,
      })
    },
  }
}

function isStronger(pin: Pin, { copies, expires }: Choices, { nowMs }: Model): boolean {
  if (expires === true && pin.expiresMs > nowMs + 3 * DAY_MS) return true
  return copies !== undefined && copies > 0 && (pin.copies < 0 || pin.copies > copies)
}

/** The next uploads of a name get shards too. Content that has a pin already may keep its form. */
function expectShards(model: Model, choices: Choices): Wish['shards'] {
  if (choices.shard && !model.pins.some(({ content }) => content === choices.content)) return 'needed'
  return model.newest(nameOf(choices))?.isSharded ? 'allowed' : undefined
}

/** A token that only adds makes no name public. */
function settingsOf(choices: Choices): Choices {
  const { visibility, ...others } = choices
  return choices.user === 'ci' && visibility === 'public' ? others : choices
}

function extend(plan: Plan | undefined, more: Omit<Plan, 'send'>): Plan | undefined {
  if (plan === undefined) return undefined

  return {
    mustRefuse: { ...plan.mustRefuse, ...more.mustRefuse },
    mayRefuse: { ...plan.mayRefuse, ...more.mayRefuse },
    send: plan.send,
    async onSuccess(response) {
      await plan.onSuccess?.(response)
      await more.onSuccess?.(response)
    },
  }
}

function filesOf(content: Content): RawRequest | undefined {
  const { files } = BYTES[content]
  return files && multipart(Object.entries(files).map(([path, bytes]) => ({ path, content: bytes })))
}

function versionQuery(choices: Choices) {
  const { name, owner, source, partial, ifNewest } = choices
  return {
    ...settingsQuery(choices),
    name,
    owner,
    source,
    partial,
    shard: choices.shard,
    'if-newest': ifNewest === undefined || ifNewest === 'none' ? ifNewest : cidOf(ifNewest),
    'expire-in': choices.expires && '3d',
    'allow-empty': choices.allowEmpty,
    'meta-pinset-list-root': choices.forges && cidOf('blue'),
  }
}
