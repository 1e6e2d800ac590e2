import { LIST_ROOT_KEY, type PinRequest, type Publication, type PublicationStatus } from '@pinset/interface'
import { CID } from 'multiformats/cid'

import { attempt } from '../attempt.ts'

/** The content that an IPNS name shows for this version. Only the administrators have versions of lists. */
export function versionToRoot({ cid, owner = '', metadata }: Pick<PinRequest, 'cid' | 'owner' | 'metadata'>): CID {
  const root = owner === '' ? metadata[LIST_ROOT_KEY] : undefined
  return root === undefined ? cid : (attempt(() => CID.parse(root)) ?? cid)
}

/** A sentence with the IPNS name of a publication, and its problem. */
export function publicationText({ name, ipnsName, problem }: PublicationStatus): string {
  return `${name} is published as /ipns/${ipnsName}${problem && `, but ${problem}`}`
}

/** The command with which a volunteer follows the list of pins. A peer does not know the host name of its proxy. */
export function volunteerCommand({ ipnsName }: Pick<Publication, 'ipnsName'>): string {
  return `pinset follow https://HOST/ipns/${ipnsName} --name NAME`
}
