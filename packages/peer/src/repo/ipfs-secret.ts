/** The secret with which a peer logs in to the IPFS node of its operator. */
import { type Config, tryReadFile } from '@pinset/config'
import { InvalidRequestError } from '@pinset/interface'
import { resolve } from 'node:path'

import type { DataDirectory } from './data-directory.ts'

/**
 * Reads the file of the setting `ipfs.authFile`. A relative path begins in the data directory.
 *
 * @returns undefined if the peer needs no secret.
 * @throws {InvalidRequestError} when the file is missing or has no secret.
 */
export async function readIpfsSecret(directory: DataDirectory, { ipfs }: Config): Promise<string | undefined> {
  if (ipfs.api === undefined || ipfs.authFile === undefined) return undefined

  const path = resolve(directory.path, ipfs.authFile)
  const secret = (await tryReadFile(path))?.trim()
  if (secret !== undefined && /^(?:basic:.+|[ -~]+)$/u.test(secret)) return secret

  const problem = secret === undefined ? 'does not exist' : 'must have one line, bearer:TOKEN or basic:NAME:PASSWORD'
  throw new InvalidRequestError(`the file ${path} ${problem}; correct the file, or the setting ipfs.authFile`)
}
