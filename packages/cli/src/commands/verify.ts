/** `pinset verify`. */
import { PINSET_AGREEMENT, VERIFICATION } from '@pinset/endpoints'
import { NO_ERROR, type PeerVerification, type PinInfo, type PinsetAgreement } from '@pinset/interface'
import { countText, hasCopy, nameOf } from '@pinset/model'

import { refusal } from '../command-error.ts'
import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { checkNoOwner, OWNER_OPTION } from '../options/arguments.ts'
import { resultsText, visible } from '../output/format.ts'
import { countSoundCopies, type Status } from '../sound-copies.ts'

export const VERIFY: Command = {
  summary: 'Check that all peers have the same pins, and that no content is damaged or lost',
  description:
    'Ask all peers whether they have the same pins. With --content, each peer also reads the content on its disk again, compares it with its hashes, and gets damaged or lost parts from the other peers. That may take hours. It fails if a pin has fewer sound copies than you have chosen for it. A pin for all peers needs two, or one on a single machine.',
  arguments: { '[pins...]': 'NAME, NAME@VERSION or CID; check only their content' },
  options: {
    '--content': 'check the content, too',
    '--replace': 'if this peer has other pins than the majority, replace them first',
    ...OWNER_OPTION,
  },
  examples: ['pinset verify', 'pinset verify --content photos'],
  async run(context, pins: string[], { content = false, replace = false }) {
    if (pins.length === 0) checkNoOwner(context)
    if (replace) await repairState(context)
    await (content || pins.length > 0 ? verifyContent(context, pins) : verifyPinset(context))
  },
}

async function repairState(context: Context): Promise<void> {
  context.progress.show('getting the state of the majority')
  const isRepaired = await context.client.repair()
  context.progress.remove()

  context.note(
    isRepaired
      ? 'This peer now has the state of the majority. Its former state is in its folder "backups", unless it was damaged.'
      : 'This peer knows of no difference, so nothing was changed.',
  )
}

async function verifyPinset(context: Context): Promise<void> {
  const agreement = await context.client.verify()
  await context.print(PINSET_AGREEMENT.write(agreement), agreementText(agreement))
  if (agreement.members.some(({ pinset }) => pinset !== 'same')) {
    throw refusal('not all peers have the same pins; `pinset cluster status` shows more')
  }
}

const DEVIATIONS = {
  different: 'has other pins',
  behind: 'does not have the newest pins yet',
  unreachable: 'does not answer',
}

function agreementText({ members, pins }: PinsetAgreement): string {
  const same = members.filter(({ pinset }) => pinset === 'same').length
  const others = members.flatMap(({ pinset, ...peer }) =>
    pinset === 'same' ? [] : [`${nameOf(peer)} ${DEVIATIONS[pinset]}`],
  )

  const peers = `${same} of ${countText(members.length, 'peer')} ${members.length === 1 ? 'holds' : 'hold'}`
  return visible([`${peers} the same ${countText(pins, 'pin')}`, ...others].join('; '))
}

async function verifyContent(context: Context, pins: readonly string[]): Promise<void> {
  const { client, names } = context
  const cids = await Promise.all(pins.map(async (pin) => (await names.findWhole(pin)).cid))

  // The check skips a copy that is still arriving. So the count comes first, and holds if no check fails.
  const sound = await countSoundCopies(context, cids, willBeChecked)

  context.progress.show('reading the content on all peers')
  const peers = await client.verifyContent(cids)
  context.progress.remove()
  await context.print(VERIFICATION.write(peers), resultsText(peers, contentText))

  const failure = findFailure(peers)
  if (failure !== undefined) {
    const checked = new Set(peers.flatMap(({ peerId, error }) => (error === NO_ERROR ? peerId : [])))
    const { details } = await countSoundCopies(context, cids, (peer) => checked.has(peer.peerId) && hasCopy(peer))
    throw refusal(failure, details)
  }
  if (sound.lacking > 0) {
    throw refusal(
      `${countText(sound.lacking, 'pin has', 'pins have')} too few sound copies; keep your own files. \`pinset status\` shows what the peers lack; verify again when they have it`,
      sound.details,
    )
  }

  const subject = sound.pins === 1 ? 'the pin has' : `each of ${countText(sound.pins, 'pin')} has at least`
  if (sound.pins > 0) context.note(`${subject} ${countText(sound.fewest, 'sound copy', 'sound copies')}`)
}

/** The check repairs a damaged copy, or fails. But the status shows only the weakest of several unfinished shards. */
function willBeChecked(peer: PinInfo, { shards }: Status): boolean {
  const hidesShards = shards !== undefined && shards.total - shards.complete > 1
  return hasCopy(peer) || (peer.copy?.state === 'damaged' && !hidesShards)
}

function findFailure(peers: readonly PeerVerification[]): string | undefined {
  if (peers.some(({ lost }) => lost.length > 0)) {
    return 'some content is damaged or lost, and no other peer has it; add the same files again with `pinset add`, or copy them from an old disk or IPFS node with `pinset state import-blocks`. `pinset status --filter error` lists the pins'
  }
  if (peers.some(({ missing }) => missing > 0)) {
    return 'some peers have lost pins, and fetch them again; `pinset status` shows the progress'
  }
  if (peers.some(({ error }) => error !== NO_ERROR)) {
    return 'some peers could not check their content; the lines above show the reasons'
  }
  return undefined
}

function contentText({ blocks, repaired, lost, missing }: PeerVerification): string {
  const problems = [
    missing > 0 && `its IPFS node has lost ${countText(missing, 'pin')}`,
    repaired > 0 && `${countText(repaired, 'damaged or lost block')} came again from other peers`,
    lost.length > 0 && `${countText(lost.length, 'damaged or lost block')} cannot be found: ${lost.join(', ')}`,
  ]
  return `checked ${countText(blocks, 'block')}, ${problems.filter(Boolean).join(', ') || 'none is damaged'}`
}
