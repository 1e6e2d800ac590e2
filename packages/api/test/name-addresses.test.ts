import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import type { IncomingMessage } from 'node:http'
import { describe, expect, it } from 'vitest'

import { createNameKey } from '../../sources/test/name-servers.ts'
import { locateName } from '../src/public-gateway/name-addresses.ts'

const locate = (url: string) => locateName({ url, headers: {} } as IncomingMessage, [])

describe('locateName', () => {
  it('redirects a peer id and an ipns:// address to their usual path', async () => {
    const { name } = await createNameKey()
    const peerId = base58btc.baseEncode(CID.parse(name).multihash.bytes)
    expect(locate(`/ipns/${peerId}/a?b`)).toEqual({ kind: 'redirect', status: 302, location: `/ipns/${name}/a?b` })
    expect(locate(`/ipns/?uri=ipns://${name}/a`)).toEqual({ kind: 'redirect', location: `/ipns/${name}/a` })
    for (const root of [name, '1.example']) expect(locate(`/ipns/${root}/a`)?.kind).toBe('content')
  })
})
