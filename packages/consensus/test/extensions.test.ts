import { createCodec, field, pb } from '@pinset/protocol'
import { type Table, UpgradeRequiredError } from '@pinset/replica'
import { describe, expect, it, onTestFinished } from 'vitest'

import { toCommand } from '../src/codec/command-codec.ts'
import { createPinsetMachine, type Extension } from '../src/internal.ts'
import { toExtensionRequest } from '../src/machine/extension.ts'
import { ConsensusCluster, requestOf } from './support/consensus-cluster.ts'

const codec = createCodec('word', pb.MapEntry, field.single('key', field.text({ max: 8 })))
const WORDS: Table<string> = { name: 'word', inMemory: true, sync: true, ...codec }
const EXTENSION: Extension<string> = {
  name: 'word',
  tables: [WORDS],
  codec,
  apply(word, { rows }) {
    rows.set(WORDS, word, word)
    return { kind: 'done' }
  },
}

describe('a peer without an extension', () => {
  it('refuses its commands, and keeps its rows', async () => {
    const cluster = await ConsensusCluster.start(1, { extensions: [EXTENSION] })
    onTestFinished(() => cluster.stop())
    const peer = await cluster.leader()
    const restartWith = async (extensions: readonly Extension[]): Promise<void> => {
      await peer.stop()
      peer.options = { extensions }
      await peer.start()
    }
    await peer.consensus.logChange(EXTENSION, 'kept')

    await restartWith([])
    await expect(peer.consensus.logChange(EXTENSION, 'refused')).rejects.toThrow('lacks the extension "word"')
    await peer.consensus.logPin(await requestOf('x'))

    await restartWith([EXTENSION])
    expect([...peer.consensus.all(WORDS).keys()]).toEqual(['kept'])
  })

  it('cannot read past its command in a log, and does not take it for damage', () => {
    const command = toCommand(toExtensionRequest(EXTENSION, 'a'), {})
    const bytes = createPinsetMachine({ extensions: [EXTENSION] }).encode(command)
    expect(() => createPinsetMachine().decode(bytes)).toThrow(UpgradeRequiredError)
  })
})

describe('a mistake in an extension', () => {
  async function startWith(toWord: (word: string) => string) {
    const extension: Extension<string> = {
      ...EXTENSION,
      apply: (word, context) => EXTENSION.apply(toWord(word), context),
    }
    const cluster = await ConsensusCluster.start(1, { extensions: [extension] })
    onTestFinished(() => cluster.stop())

    const { consensus } = await cluster.leader()
    return (word: string) => consensus.logChange(extension, word)
  }

  it('is not acknowledged if it depends on chance', async () => {
    const write = await startWith(() => Math.random().toFixed(5))
    await expect(write('a')).rejects.toThrow('only its arguments')
  })

  it('stops nothing if a row grows past the limit of its codec', async () => {
    const write = await startWith((word) => word.repeat(2))
    await expect(write('fifth')).rejects.toThrow('of the table word')
    expect((await write('four')).outcome.kind).toBe('done')
  })
})

it('refuses extensions and tables whose names are in use', () => {
  expect(() => createPinsetMachine({ extensions: [EXTENSION, EXTENSION] })).toThrow('two extensions')
  const tables = [{ ...WORDS, name: 'pin' }]
  expect(() => createPinsetMachine({ extensions: [{ ...EXTENSION, tables }] })).toThrow('two tables')
})
