/** The longest text of each kind. A parser checks its limit first, because it may run in the thread of Raft. */
export const TEXT_LIMITS = Object.freeze({
  /** Also for a multihash. */
  maxCidCharacters: 512,
  /** A peer id, or the key of an IPNS name. */
  maxKeyCharacters: 128,
  /** A multiaddr, the URL of an origin, or a domain as a person types it. */
  maxAddressCharacters: 512,
  /** A path or a URL of content. */
  maxPathCharacters: 8192,
})
