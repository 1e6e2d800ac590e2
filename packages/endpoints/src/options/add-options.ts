/** Options of `POST /add`. IPFS Cluster has the same options, except `profile` and those that only newer versions of Kubo have. */
import { type AddOptions, PROFILE_NAMES } from '@pinset/interface'

import type { QueryOf } from '../declare.ts'
import { about, CHUNKER, CID_VERSION, FLAG, HASH, number, word } from '../parameter.ts'

/** The options that decide about the CIDs of added files. The IPFS proxy has them too. */
export const UNIXFS_OPTIONS = {
  profile: about('A set of defaults for the next options, from IPIP-499', word(PROFILE_NAMES)),
  layout: about('The structure of large files', word(['balanced', 'trickle'])),
  chunker: about('How files are cut into blocks', CHUNKER),
  hash: about('The hash function of the CIDs', HASH),
  'cid-version': about('0: CIDs that begin with `Qm`. 1: CIDs that begin with `bafy`', CID_VERSION),
  'raw-leaves': about('Store the content of files without a format around it', FLAG),
  'preserve-mtime': about('Store the dates that the client sends as Kubo does: `name="file?mtime=SECONDS"`', FLAG),
  'preserve-mode': about('Store the permissions that come with the dates: `name="file?mtime=SECONDS&mode=0600"`', FLAG),
  'wrap-with-directory': about('Put everything into one new directory, and pin only this', FLAG),
  'max-file-links': about('The most links in one block of a file', number(0, 65_536)),
  'max-directory-links': about('Shard a directory with more entries', number(0, 1_000_000)),
  'max-hamt-fanout': about('The most links in one block of a sharded directory', number(0, 1024)),
  'empty-dirs': about('`false`: leave out empty directories', FLAG),
}

/** As in Kubo, a limit of 0 means the default. */
export function unixfsOptionsFromQuery(query: QueryOf<typeof UNIXFS_OPTIONS>): AddOptions {
  return {
    profile: query.profile,
    layout: query.layout,
    chunker: query.chunker,
    hash: query.hash,
    cidVersion: query['cid-version'],
    rawLeaves: query['raw-leaves'],
    preserveMtime: query['preserve-mtime'],
    preserveMode: query['preserve-mode'],
    wrapWithDirectory: query['wrap-with-directory'] ?? false,
    maxFileLinks: query['max-file-links'] || undefined,
    maxDirectoryLinks: query['max-directory-links'],
    maxHamtFanout: query['max-hamt-fanout'] || undefined,
    emptyDirectories: query['empty-dirs'],
  }
}

const FILESTORE = 'the peers keep copies of the content, not references to files on your disk'

/** Flags that clients of IPFS Cluster send, each with the reason why it must be `false`. */
export const REFUSED_ADD_OPTIONS = {
  shard: 'Pinset does not spread one file over several peers',
  nocopy: FILESTORE,
  'no-copy': FILESTORE,
  wrap: 'use wrap-with-directory',
  progress: 'the response has only finished entries; count the bytes that you send',
}

const refused = (name: keyof typeof REFUSED_ADD_OPTIONS): typeof FLAG =>
  about(`Refused if \`true\`: ${REFUSED_ADD_OPTIONS[name]}`, FLAG)
const FOR_CLIENT = about(
  'For clients of IPFS Cluster, which use it to choose the files to send. The peer adds all files that it gets',
  FLAG,
)

export const ADD_OPTIONS = {
  ...UNIXFS_OPTIONS,
  format: about(
    '`car`: the files are CAR archives. Their blocks keep their CIDs, whatever the options above say',
    word(['unixfs', 'car']),
  ),
  'stream-channels': about('`false`: respond with one JSON array at the end', FLAG),
  'no-pin': about('Add the files without a pin', FLAG),
  local: about(
    'For clients of IPFS Cluster. This peer always stores the blocks first, and the allocated peers fetch them',
    FLAG,
  ),
  recursive: FOR_CLIENT,
  hidden: FOR_CLIENT,
  shard: refused('shard'),
  nocopy: refused('nocopy'),
  'no-copy': refused('no-copy'),
  wrap: refused('wrap'),
  progress: refused('progress'),
}
