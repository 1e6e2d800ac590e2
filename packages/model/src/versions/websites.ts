/** The usual mistakes in content that somebody wants to publish as a web site. */
import type { IpfsLink, Pin } from '@pinset/interface'

/** Further entries of a folder are not checked. */
const MAX_CHECKED_ENTRIES = 2000

/**
 * Looks at the top of a folder. Content that cannot be listed may still be published, so an error only ends the check.
 *
 * @param entries - the listing of `root`. A file is its own only entry.
 * @returns why the website may not work, without its subject, such as `has no index.html …`.
 */
export async function checkWebsite(root: Pin['cid'], entries: AsyncIterable<IpfsLink>): Promise<string | undefined> {
  const names: string[] = []
  try {
    for await (const { cid, name } of entries) {
      if (cid.equals(root)) return 'is a single file, so the site has no other pages, pictures or styles'

      names.push(name)
      if (names.length > MAX_CHECKED_ENTRIES) return undefined
    }
  } catch {
    return undefined
  }

  if (names.includes('package.json')) {
    return 'has a package.json, so it may be the source of a site; publish its build, such as the folder dist'
  }
  return names.includes('index.html') ? undefined : 'has no index.html at its top, so visitors get a list of its files'
}
