/** Finds the IPFS address in a text that a person has pasted. */
import { cidFromText } from '@pinset/endpoints'
import { attempt, parseContentAddress } from '@pinset/model'

/**
 * @returns a CID, or a path such as `/ipfs/CID/album`. Undefined if the text is something else, such as the beginning of a
 *   name.
 */
export function ipfsAddressIn(text: string): string | undefined {
  const { namespace, root = text.trim(), path = `/ipfs/${root}` } = parseContentAddress(text.trim()) ?? {}
  if (namespace === 'ipns') return path

  const cid = attempt(() => cidFromText(root).toString())
  if (cid === undefined) return undefined
  return path === `/ipfs/${root}` ? cid : path
}
