/** Signs with the key of a peer. A signature contains the public key, because some peer ids have only its hash. */
import { publicKeyFromProtobuf, publicKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import type { PeerId, Signer } from '@pinset/interface'
import { textToPeerId } from '@pinset/libp2p'
import { createHash } from 'node:crypto'

export function createSigner(key: PrivateKey): Signer {
  return {
    sign: async (text) => ({
      publicKey: publicKeyToProtobuf(key.publicKey),
      signature: await key.sign(Buffer.from(text)),
    }),
    verify: async (peer, text, { publicKey, signature }) => {
      try {
        // Compare first, so that the bytes of a stranger reach no parser.
        return isKeyOf(peer, publicKey) && (await publicKeyFromProtobuf(publicKey).verify(Buffer.from(text), signature))
      } catch {
        return false
      }
    },
  }
}

function isKeyOf(peer: PeerId, publicKey: Uint8Array): boolean {
  const id = textToPeerId(peer)
  const digest = id.type === 'RSA' ? createHash('sha256').update(publicKey).digest() : publicKey
  return Buffer.compare(id.toMultihash().digest, digest) === 0
}
