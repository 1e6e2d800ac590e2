import { ChangeFeed } from '@pinset/consensus/internal'
import type { PinsetPosition } from '@pinset/interface'
import { describe, expect, it, onTestFinished } from 'vitest'

import { cidOf, pinOf } from './support/samples.ts'
import { type SoloConsensus, startConsensus } from './support/solo-consensus.ts'

const { signal } = new AbortController()

/** `seen` has a word for each reset and each change. */
function follow(consensus: SoloConsensus, after: PinsetPosition | undefined) {
  const seen: string[] = []
  const feed = new ChangeFeed(consensus, {
    onChanges: (changes, source) =>
      void seen.push(...changes.map(({ record }) => `${source} ${record?.pin.name ?? 'removed'}`)),
    onReset: ({ isReplaced }) => void seen.push(isReplaced ? 'replaced' : 'reset'),
  })
  onTestFinished(() => feed.close())
  feed.seek(after)
  return { feed, seen }
}

async function put(consensus: SoloConsensus, name: string): Promise<void> {
  await consensus.put(pinOf(name, { name }))
}

describe('ChangeFeed', () => {
  it('delivers new changes at once, and has a position only after the missed ones', async () => {
    const consensus = await startConsensus()
    await put(consensus, 'known')
    const position = consensus.position()
    await put(consensus, 'missed')

    const { feed, seen } = follow(consensus, position)
    await put(consensus, 'new')
    expect([seen, feed.position]).toEqual([['live new'], undefined])

    await feed.readMissed(signal)
    expect([seen, feed.position]).toEqual([['live new', 'log missed', 'log new'], consensus.position()])
  })

  it('lists the pinset in pages if the log lacks the changes', async () => {
    const consensus = await startConsensus()
    const position = consensus.position()
    await consensus.putAll(Array.from({ length: 2049 }, (_, n) => pinOf(`${n}`)))
    consensus.changedPins = async () => null

    const { feed, seen } = follow(consensus, position)
    const counts = []
    while (feed.isBehind) counts.push(await feed.readMissed(signal).then(() => seen.length))
    expect([seen[0], counts]).toEqual(['reset', [1, 2049, 2050]])
  })

  it.each([
    ['a newer change', false, ['replaced', 'live removed', 'pinset removed']],
    ['a snapshot', true, ['replaced', 'replaced']],
  ])('lets no page undo %s', async (_, isSnapshot, expected) => {
    const consensus = await startConsensus()
    await put(consensus, 'old')
    const remove = (): Promise<unknown> => consensus.logUnpin(cidOf('old'))
    const state = consensus.state.bind(consensus)
    consensus.state = async () => {
      consensus.state = state
      const view = await state()
      await (isSnapshot ? consensus.asSnapshot(remove) : remove())
      return view
    }

    const { feed, seen } = follow(consensus, undefined)
    while (feed.isBehind) await feed.readMissed(signal)
    expect(seen).toEqual(expected)
  })
})
