/** The public list tells volunteers which pins they can keep. The routes for IPNS names publish it. */
import type { Publication } from './ipns.ts'

/** The list of public pins is stored as the versions of this name. Its owner is `INTERNAL_OWNER`. */
export const LIST_NAME = 'pinset-list'

/** The command with which a volunteer follows the list of pins. A peer does not know the host name of its proxy. */
export function volunteerCommand({ ipnsName }: Pick<Publication, 'ipnsName'>): string {
  return `pinset follow https://HOST/ipns/${ipnsName} --name NAME`
}
