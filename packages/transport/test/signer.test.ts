import { generateKeyPair } from '@libp2p/crypto/keys'
import { describe, expect, it } from 'vitest'

import { generatePrivateKey, peerIdOf } from '../src/keys.ts'
import { createSigner } from '../src/signer.ts'

describe('signer', () => {
  it.each(['Ed25519', 'secp256k1', 'RSA'] as const)('binds a text to a peer with a key of %s', async (type) => {
    const key = await generateKeyPair(type)
    const peer = peerIdOf(key)
    const signed = await createSigner(key).sign('text')
    const other = createSigner(await generatePrivateKey())

    expect(await other.verify(peer, 'text', signed)).toBe(true)
    expect(await other.verify(peer, 'another text', signed)).toBe(false)
    expect(await other.verify(peer, 'text', await other.sign('text'))).toBe(false)
  })
})
