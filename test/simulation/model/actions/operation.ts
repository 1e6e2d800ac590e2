/** What an operator does, and what happens to a cluster. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'

import { folderToCar } from '../../../support/peers/index.ts'
import { cidOf, CONTENTS, STORE_BYTES } from '../contents.ts'
import { checkFollower } from '../follower-checks.ts'
import { DAY_MS } from '../model.ts'
import { isSuccess } from '../real-cluster.ts'
import { clock } from '../world.ts'
import type { Action } from './action.ts'
import { mayFillStore } from './space.ts'

export const setQuota: Action = ({ home, model }, { maxPins }) => ({
  send: () => home.ask('root', 'POST /users/alice/quota', { json: { max_pins: maxPins ?? null } }),
  onSuccess: () => void model.state.maxPins.set('alice', maxPins ?? Infinity),
})

export const collectGarbage: Action = ({ home, friend, model }) => ({
  mayRefuse: { 'a cluster on hold deletes nothing': model.isOnHold },
  async send() {
    await friend?.ask('root', 'POST /ipfs/gc')
    return await home.ask('root', 'POST /ipfs/gc')
  },
  onSuccess() {
    if (!model.isOnHold) model.giveUpRemovedContent()
  },
})

/** Blocks that never had a pin make room for each other. They push out neither wanted nor removed content. */
export const fillStore: Action = (world) => {
  if (!mayFillStore(world)) return undefined

  const upload = async (share: number) => {
    const { car } = await folderToCar({ junk: randomBytes(share * STORE_BYTES) })
    return await world.home.addCar('bob', car, { 'no-pin': true })
  }

  return {
    async send() {
      for (let count = 0; count < 4; count++) await upload(0.25)
      assert(!isSuccess(await upload(1.1)), 'the store takes more than its limit')
    },
  }
}

export const passDays: Action = ({ home, model }, { days }) => ({
  async send() {
    clock.pass(days * DAY_MS)
    model.state.passedMs = Date.now()
    await home.untilConnected()
  },
})

export const restart: Action = ({ home }) => ({ send: () => home.restart() })

export const backUp: Action = (world) => ({
  async send() {
    world.backupFile = await buffer(world.home.peer.cluster.backup())
    world.model.backup = structuredClone(world.model.state)

    const sharded = CONTENTS.filter((content) => world.model.isSharded(content))
    world.backupTops = await Promise.all(sharded.map((content) => world.home.exportTop(content)))
  },
})

/** All machines are lost. The operator restores the last backup, and uploads the content of its pins. */
export const restore: Action = (world) => {
  const { home, model, follower, backupFile } = world
  const { backup } = model
  if (backup === undefined || backupFile === undefined) return undefined
  // The new peer is alone, and has no room for the archive.
  if ([...backup.pins.values()].some(({ content }) => content === 'archive')) return undefined

  return {
    async send() {
      await checkFollower(world)
      model.nowMs = Date.now()
      follower.noteLoss()
      model.restore(backup)
      await home.restore(backupFile)

      const contents = [...new Set(model.pins.map(({ content }) => content))].filter((content) => content !== 'absent')
      for (const content of contents) await home.supply(content)
      for (const top of world.backupTops) await home.addCar('root', top, { 'no-pin': true })
      await home.ask('root', 'POST /pins/retry', { json: { cids: contents.map(cidOf) } })
    },
  }
}

export const resume: Action = ({ home, model }) => {
  if (!model.isOnHold) return undefined

  return {
    send: () => home.ask('root', 'POST /cluster/resume'),
    onSuccess() {
      model.isOnHold = false
    },
  }
}
