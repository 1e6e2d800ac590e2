import type { GlobalPinInfo, PinInfo } from '@pinset/interface'
import { CHECK_THE_CID } from '@pinset/model'
import { OVER_QUOTA } from '@pinset/tracker'
import { describe, expect, it } from 'vitest'

import { withAdvice } from '../src/status/pin-advice.ts'

const WAITING = { status: 'pinning', error: 'no data has come yet.', errorCode: 'ERR_NOT_ARRIVED' } as const

describe('the advice for content that does not arrive', () => {
  it.each<[Partial<GlobalPinInfo>, Partial<PinInfo>, string]>([
    [{}, WAITING, CHECK_THE_CID],
    [{}, { status: 'cluster_error' }, CHECK_THE_CID],
    [{}, { status: 'pinned' }, 'a copy on nas'],
    [{}, { status: 'pin_error', errorCode: 'ERR_QUOTA_EXCEEDED' }, OVER_QUOTA],
    [{ bytes: 1 }, { status: 'cluster_error' }, 'start nas'],
    [{ bytes: 1 }, WAITING, 'add the same files again'],
    [{ visibility: 'private' }, WAITING, 'The pin is private'],
  ])('fits the pin %j and the other member %j', (pin, other, advice) => {
    const info = { origins: [], ...pin, peers: [WAITING, { peerName: 'nas', ...other }] } as GlobalPinInfo
    const error = withAdvice(info, { isLocal: false }).peers[0]?.error ?? ''

    expect(error).toContain(advice)
    expect(error.replace(advice, '')).not.toMatch(/--origin|--public/u)
  })

  it.each([
    [false, 'unknown-content'],
    [true, 'routing-off'],
  ])('has a code, so that a client can replace it (routing is off: %s)', (needsRouting, code) => {
    const peers: readonly Partial<PinInfo>[] = [WAITING]
    const pin: Partial<GlobalPinInfo> = { origins: [], needsRouting }
    const [peer] = withAdvice({ ...pin, peers } as GlobalPinInfo, { isLocal: false }).peers

    expect(peer?.diagnosis).toEqual({ code, fact: 'no data has come yet' })
  })
})
