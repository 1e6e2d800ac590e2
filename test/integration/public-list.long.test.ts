/** The list for volunteers follows the deny rules with little work. */
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { Readable } from 'node:stream'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { ListVersions } from '../../packages/sharing/src/public-list/list-versions.ts'
import { readPinset, startPeer, until } from '../support/peers/index.ts'

const PINS = 50

const inline = (at: number): CID => CID.createV1(0x55, identity.digest(Buffer.from(String(100 + at))))

describe('the public list', () => {
  it('writes only the entry that a deny rule removes or brings back', async () => {
    await using peer = await startPeer()
    const options = { ...DEFAULT_PIN_OPTIONS, visibility: 'public', bytes: 3 }
    const requests = Array.from({ length: PINS }, (_, at) => ({ ...options, cid: inline(at) }))
    await Array.fromAsync(peer.cluster.pinMany(Readable.from(requests)))
    await until(async () =>
      [...(await readPinset(peer.cluster)).values()].every(({ pin }) => visibilityOf(pin) === 'public'),
    )
    const add = vi.spyOn(ListVersions.prototype, 'add')
    onTestFinished(() => add.mockRestore())
    const untilVersions = (count: number): Promise<void> =>
      until(() => add.mock.settledResults.filter(({ type }) => type === 'fulfilled').length === count)

    await peer.must(['publish', '--pinset'])
    await untilVersions(1)
    const denied = String(inline(7))
    await peer.cluster.changeDenyRules({ rules: [`/ipfs/${denied}`] })
    await untilVersions(2)
    await peer.cluster.changeDenyRules({ rules: [`/ipfs/${denied}`], remove: true })
    await untilVersions(3)

    const [all, ...later] = add.mock.calls.map(([{ changes }]) => [...changes])
    expect(all).toHaveLength(PINS)
    expect(later).toEqual([[[denied, null]], [[denied, 3]]])
  })
})
