/**
 * `sign-in.html` opens the web page as an administrator.
 *
 * Commands print only the path of this file. A link with a token would get into logs, and into the arguments of the
 * browser, which every account can read.
 */
import { SIGN_IN_FRAGMENT } from '@pinset/interface'

import { type DataDirectory, writeFileAtomic } from '../repo/data-directory.ts'

/**
 * Writes the file, which only its owner can read.
 *
 * @param api - the address on which the peer listens. At `localhost`, another account could listen with IPv6.
 */
export async function writeSignInFile(directory: DataDirectory, api: string, pageToken: string): Promise<void> {
  const url = `${api}/${SIGN_IN_FRAGMENT}${pageToken}`
  const html = `<!doctype html>
<title>Pinset</title>
<meta http-equiv="refresh" content="0; url=${url}">
<a href="${url}">Open the web page of Pinset as an administrator</a>
`
  await writeFileAtomic(directory.signIn, html, 0o600)
}
