/**
 * Options of `POST /add`. IPFS Cluster has the same options, except `profile` and those that only newer versions of
 * Kubo have.
 */
import { type AddOptions, HASH_NAMES, PROFILE_NAMES, type UnixfsOptions } from '@pinset/interface'

import { createPicker } from '../declare.ts'
import { about, CHUNKER, FLAG, named, number, type Parameter, word } from '../parameter.ts'

const CID_VERSION = number(0, 1) as Parameter<0 | 1>

/** The options that decide about the CIDs of added files. The IPFS proxy has them too. */
export const UNIXFS_OPTIONS = {
  profile: about('A set of defaults for the next options, from IPIP-499', word(PROFILE_NAMES)),
  layout: about('The structure of large files', word(['balanced', 'trickle'])),
  chunker: about('How files are cut into blocks', CHUNKER),
  hash: about('The hash function of the CIDs', word(HASH_NAMES)),
  'cid-version': about('0: CIDs that begin with `Qm`. 1: CIDs that begin with `bafy`', CID_VERSION),
  'raw-leaves': about('Store the content of files without a format around it', FLAG),
  'preserve-mtime': about('Store the dates that the client sends as Kubo does: `name="file?mtime=SECONDS"`', FLAG),
  'preserve-mode': about('Store the permissions that come with the dates: `name="file?mtime=SECONDS&mode=0600"`', FLAG),
  'wrap-with-directory': about('Put everything into one new directory, and pin only this', FLAG),
  'max-file-links': about('The most links in one block of a file', number(0, 65_536)),
  'max-directory-links': about('Shard a directory with more entries', number(0, 1_000_000)),
  'max-hamt-fanout': about('The most links in one block of a sharded directory', number(0, 1024)),
  'empty-dirs': named('emptyDirectories', about('`false`: leave out empty directories', FLAG)),
}

const pickUnixfsOptions = createPicker(UNIXFS_OPTIONS)

/** Only the options of `UNIXFS_OPTIONS`. As in Kubo, a limit of 0 means the default. */
export function chosenUnixfsOptions(given: UnixfsOptions): AddOptions {
  const { maxFileLinks, maxHamtFanout } = given
  return {
    ...pickUnixfsOptions(given),
    maxFileLinks: maxFileLinks || undefined,
    maxHamtFanout: maxHamtFanout || undefined,
  }
}

const FILESTORE = 'the peers keep copies of the content, not references to files on your disk'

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
  'no-pin': about('Add the files without a pin. The upload may still need a quorum', FLAG),
  local: about(
    'For clients of IPFS Cluster. With either value, the cluster chooses how the blocks reach their peers',
    FLAG,
  ),
  recursive: FOR_CLIENT,
  hidden: FOR_CLIENT,
  shard: about('Keep the content as shards, also if it fits on single peers', FLAG),
  nocopy: refused(FILESTORE),
  'no-copy': refused(FILESTORE),
  wrap: refused('use wrap-with-directory'),
  progress: refused('the response has only finished entries; count the bytes that you send'),
}

/** A flag that clients of IPFS Cluster send, with the reason why it must be `false`. */
function refused(reason: string): Parameter<boolean> {
  return { ...about(`Refused if \`true\`: ${reason}`, FLAG), refusal: reason }
}
