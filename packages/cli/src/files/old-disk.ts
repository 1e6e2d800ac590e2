/** `pinset state import-blocks`. It takes only the blocks that pins need, and changes no pin. */
import { listedPinReader } from '@pinset/endpoints'
import type { ListedPin } from '@pinset/interface'
import { cidKey, countText, nameKey, visibilityOf } from '@pinset/model'
import { openSource, readList, type Source } from '@pinset/sources'

import { CommandError, refusal } from '../command-error.ts'
import { findStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { someOf } from '../options/names.ts'
import { commandText, quoted } from '../output/format.ts'
import { copyPins } from './remote-source.ts'

type OldPin = Pick<ListedPin, 'cid' | 'name' | 'visibility' | 'owner' | 'nameSettings'>

interface OldDisk extends Required<Pick<Source, 'title' | 'getBlock'>>, Disposable {
  /** Undefined: the disk has only blocks. */
  listPins(): Promise<readonly OldPin[] | undefined>
  /** Completes "to bring them back, …". */
  readonly advice: string
}

export async function importBlocks(context: Context, from: string): Promise<void> {
  using disk = /^https?:\/\//u.test(from) ? await openServer(context, from) : await openDirectory(context, from)
  const pins = await Array.fromAsync(context.client.pins(), ({ cid, mode, visibility }) => ({ cid, mode, visibility }))
  if (pins.length === 0) throw refusal('the cluster has no pins; first restore a backup with `pinset cluster restore`')

  const failure = await copyPins(context, disk, pins, 'run the command again with the disk of another peer')
  if (failure === undefined) context.note(`the cluster has the content of its ${countText(pins.length, 'pin')}`)

  await noteDifferences(context, disk, pins)
  if (failure !== undefined) throw failure
}

async function openDirectory({ io, signal }: Context, directory: string): Promise<OldDisk> {
  const store = await findStore(directory)
  if (store === null) throw hasNoBlocks(directory)

  const { salvageBlocks, salvagePins } = await io.loadPeer()
  const blocks = await salvageBlocks({ directory: store.blocks, signal })
  return {
    title: directory,
    advice: `run \`pinset state export --data ${quoted(directory)} old.backup\`, \`pinset state import --pins-only old.backup\`, and this command again`,
    getBlock: async (cid) => (await blocks.get(cid)) ?? Buffer.of(),
    async listPins() {
      // A backup on the disk may lack the newest pins.
      const found = await salvagePins({ directory, signal })
      return found?.backup === undefined ? found?.pins : undefined
    },
    [Symbol.dispose]: () => blocks[Symbol.dispose](),
  }
}

async function openServer({ signal }: Context, url: string): Promise<OldDisk> {
  const { title, getBlock, list } = await openSource(url, { signal })
  if (getBlock === undefined) throw hasNoBlocks(title)

  return {
    title,
    advice: 'run `pinset state import --private --from URL`',
    getBlock,
    listPins: () => Array.fromAsync(readPins(list())),
    [Symbol.dispose]() {},
  }
}

async function* readPins(list: AsyncIterable<Uint8Array>): AsyncGenerator<OldPin> {
  const read = listedPinReader({}, { fallback: '' })
  for await (const lines of readList(list)) {
    for (const { text } of lines) {
      const pin = read(text)
      if (pin !== null && 'cid' in pin) yield pin
    }
  }
}

/** The disk may be newer than the backup. Its owner must learn this before the disk is wiped, or the hold ends. */
async function noteDifferences(context: Context, disk: OldDisk, pins: readonly Omit<OldPin, 'name'>[]): Promise<void> {
  const { title, advice } = disk
  const oldPins = await disk.listPins()
  if (oldPins === undefined) {
    context.note(`keep ${title}: its pins cannot be read, so it may have content that the cluster lacks`)
    return
  }

  const present = new Map(pins.map((pin) => [cidKey(pin.cid), visibilityOf(pin)]))
  const leftBehind = oldPins.filter(({ cid }) => !present.has(cidKey(cid)))
  notePins(context, leftBehind, `only in ${title}, and not copied; to bring them back, ${advice}`)

  const wasPublic = new Set(oldPins.filter((pin) => visibilityOf(pin) === 'public').map(({ cid }) => cidKey(cid)))
  const exposed = oldPins.filter(({ cid }) => present.get(cidKey(cid)) === 'public' && !wasPublic.has(cidKey(cid)))
  notePins(context, exposed, `public here, but private in ${title}; to hide them, run \`pinset pin set CID --private\``)

  await notePublicNames(context, title, oldPins)
}

/** An import hides versions, but changes no settings. So a name may still publish its next version. */
async function notePublicNames(context: Context, title: string, oldPins: readonly OldPin[]): Promise<void> {
  const hidden = oldPins.filter(({ nameSettings }) => nameSettings?.visibility === 'private')
  const wasPrivate = new Set(hidden.map(({ owner = '', name }) => nameKey({ owner, name })))
  if (wasPrivate.size === 0) return

  const commands = new Set<string>()
  for await (const { owner, name, nameVisibility } of context.client.requests()) {
    if (nameVisibility === 'public' && wasPrivate.has(nameKey({ owner, name }))) {
      commands.add(commandText('pin set --private', owner || undefined, name))
    }
  }
  if (commands.size === 0) return

  context.note(`some names make their new versions public here, but are private in ${title}; to change that, run:`)
  for (const line of someOf([...commands])) context.note(line)
}

function notePins(context: Context, pins: readonly OldPin[], fact: string): void {
  if (pins.length === 0) return

  context.note(`these pins are ${fact}:`)
  for (const line of someOf(pins.map(({ cid, name }) => `${cid.toString()} ${name}`))) context.note(line)
}

function hasNoBlocks(title: string): CommandError {
  return new CommandError(
    `cannot read blocks in ${title}; name the data directory of an old peer, and check that you may read it. For the disk of a Kubo, run \`ipfs daemon --offline\` on a copy, and name the URL of its API`,
  )
}
