/** What the store has room for. */
import { cidOf } from '../contents.ts'
import { type Content, type Model, partsOf } from '../model.ts'
import type { World } from '../world.ts'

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
  return !isFilm(content) || mayFillStore(world)
}

/** No outside node has the content of a pin by CID. So its blocks are uploaded first, unless the store has them. */
export async function provide({ home, model }: World, content: Content): Promise<void> {
  // For blocks that were public, a private pin above them counts only after a node has made this pin.
  const parent = model.pins.find((pin) => pin.content !== content && partsOf(pin.content).includes(content))
  if (parent && model.oncePublic.has(content) && !model.isPublic(content)) {
    await home.peer.untilPinned(cidOf(parent.content))
  }

  if (content === 'absent' || model.stored.has(content)) return

  if (isFilm(content)) model.giveUpRemovedContent()
  await home.supply(content)
}
