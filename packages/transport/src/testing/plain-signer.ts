import type { PeerId, Signer } from '@pinset/interface'

/** For peers whose ids are plain names. The name is the public key, and the text is its own signature. */
export function createPlainSigner(self: PeerId): Signer {
  return {
    sign: async (text) => ({ publicKey: Buffer.from(self), signature: Buffer.from(text) }),
    verify: async (peer, text, { publicKey, signature }) =>
      Buffer.from(peer).equals(publicKey) && Buffer.from(text).equals(signature),
  }
}
