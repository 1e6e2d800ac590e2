import {
  LIST_FOLDER,
  LIST_ROOT_KEY,
  type PinRequest,
  type Publication,
  type PublicationStatus,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { attempt } from '../attempt.ts'
import { parseCid } from '../parsers/cid.ts'

/** The content that an IPNS name shows for this version. Only the administrators have versions of lists. */
export function versionToRoot({ cid, owner = '', metadata }: Pick<PinRequest, 'cid' | 'owner' | 'metadata'>): CID {
  const root = owner === '' ? metadata[LIST_ROOT_KEY] : undefined
  return root === undefined ? cid : (attempt(() => parseCid(root)) ?? cid)
}

/** The value of the IPNS record for this version. */
export function versionToPath(version: Pick<PinRequest, 'cid' | 'owner' | 'metadata'>): string {
  const root = versionToRoot(version)
  return `/ipfs/${root.toString()}${root === version.cid ? '' : `/${LIST_FOLDER}`}`
}

/** The root of a public list. Undefined for any other path. */
export function parseListPath(path: string): CID | undefined {
  const [, , root = '', ...names] = path.split('/')
  return names.join('/') === LIST_FOLDER ? parseCid(root) : undefined
}

/** A sentence with the IPNS name of a publication, and its problem. */
export function publicationText({ name, ipnsName, value, problem }: PublicationStatus): string {
  const waiting = value === '' ? ', once a public version has its copies' : ''
  return `${name} is published as /ipns/${ipnsName}${problem === '' ? waiting : `, but ${problem}`}`
}

/** The command with which a volunteer follows the list of pins. A peer does not know the host name of its proxy. */
export function volunteerCommand({ ipnsName }: Pick<Publication, 'ipnsName'>): string {
  return `pinset follow https://HOST/ipns/${ipnsName} --name NAME`
}
