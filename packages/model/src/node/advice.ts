/** What to do about content that no IPFS node has found. */

/** The advice for a public pin without origins, whose content no member has ever had. */
export const CHECK_THE_CID = 'Check the CID, or name a node that has the content: `pinset pin add CID --origin ADDRESS`'

/** Replaces `CHECK_THE_CID` on a peer without routing. */
export const ROUTING_IS_OFF =
  'Routing is off, so this peer does not search the IPFS network. Run `pinset config ipfs.routing default` and restart the peer, or name a node that has the content: `pinset pin add CID --origin ADDRESS`'
