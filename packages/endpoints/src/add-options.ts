/** Options of `POST /add`. IPFS Cluster has the same options, except `keep-name`, `preserve-mtime` and `preserve-mode`. */
import { about, CHUNKER, CID_VERSION, FLAG, HASH, word } from './parameter.ts'

/** Clients of IPFS Cluster send these options, but they change nothing. */
const IGNORED = about('Has no effect; for clients of IPFS Cluster', FLAG)

export const ADD_OPTIONS = {
  layout: about('The structure of large files', word(['balanced', 'trickle'])),
  chunker: about('How files are cut into blocks', CHUNKER),
  hash: about('The hash function of the CIDs', HASH),
  format: about('`car`: the files are CAR archives', word(['unixfs', 'car'])),
  'cid-version': about('0: CIDs that begin with `Qm`. 1: CIDs that begin with `bafy`', CID_VERSION),
  'raw-leaves': about('Store the content of files without a format around it', FLAG),
  'preserve-mtime': about('Store the dates that the client sends as Kubo does: `name="file?mtime=SECONDS"`', FLAG),
  'preserve-mode': about('Store the permissions that come with the dates: `name="file?mtime=SECONDS&mode=0600"`', FLAG),
  'wrap-with-directory': about('Put everything into one new directory, and pin only this', FLAG),
  'stream-channels': about('`false`: respond with one JSON array at the end', FLAG),
  'no-pin': about('Add the files without a pin', FLAG),
  'keep-name': about('If the content is pinned already, its pin keeps its name', FLAG),
  shard: about('Refused: Pinset does not spread one file over several peers', FLAG),
  nocopy: about('Refused: the files are on another machine', FLAG),
  local: IGNORED,
  recursive: IGNORED,
  hidden: IGNORED,
  progress: IGNORED,
  wrap: IGNORED,
  'no-copy': IGNORED,
}
