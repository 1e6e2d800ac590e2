/** What the store has room for. */
import { type Content, type Model } from '../model.ts'
import type { World } from '../world.ts'
import type { Reasons } from './action.ts'

export function isFilm(content: Content): boolean {
  return content === 'film' || content === 'sequel'
}

export function fits(model: Model, content: Content): boolean {
  return !isFilm(content) || !model.isWanted(content === 'film' ? 'sequel' : 'film')
}

/** The model knows the space of a single store only. On hold, a write into a full store would wait for long. */
export function mayFillStore({ home, model }: World): boolean {
  return home.peers.length === 1 && !model.isOnHold
}

export function canSend(world: World, content: Content): boolean {
  if (content === 'archive') return world.home.peers.length > 1
  return !isFilm(content) || mayFillStore(world)
}

/** @param copies - undefined or -1: on all peers. */
export function cannotPlace({ home, model }: World, content: Content, copies = -1): Reasons {
  return {
    'there are too few peers': copies > home.peers.length,
    'sharded content cannot go to all peers': copies === -1 && model.isSpread(content),
  }
}

/** No outside node has the content of a pin by CID. So its blocks are uploaded first, unless the store has them. */
export async function provide({ home, model }: World, content: Content): Promise<void> {
  if (content === 'absent' || model.stored.has(content)) return

  if (isFilm(content)) model.giveUpRemovedContent()
  await home.supply(content)
}
