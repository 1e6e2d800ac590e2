/** The usual mistakes in content that somebody wants to publish as a web site. */
import type { IpfsLink, Pin } from '@pinset/interface'

/** Further entries of a folder are not checked. */
const MAX_CHECKED_ENTRIES = 2000
/** People do not see these files in their folders, and they often have secrets. */
const SECRET_NAME = /^\.(?:git|env(?:\..+)?|ssh|npmrc|htpasswd)$/u

export interface WebsiteCheck {
  /** The names of files and folders that may have secrets. */
  readonly secrets: readonly string[]
  /** Why the site may not work, without its subject, such as `has no index.html …`. Empty: no reason. */
  readonly warning: string
}

/**
 * Looks at the top of a folder. Content that cannot be listed may still be published, so an error only ends the check.
 *
 * @param entries - the listing of `root`. A file is its own only entry.
 */
export async function checkWebsite(root: Pin['cid'], entries: AsyncIterable<IpfsLink>): Promise<WebsiteCheck> {
  const names: string[] = []
  const result = (warning: string): WebsiteCheck => ({
    secrets: names.filter((name) => SECRET_NAME.test(name)),
    warning,
  })
  try {
    for await (const { cid, name } of entries) {
      if (cid.equals(root)) return result('is a single file, so the site has no other pages, pictures or styles')
      if (names.push(name) > MAX_CHECKED_ENTRIES) return result('')
    }
  } catch {
    return result('')
  }
  if (names.includes('package.json')) {
    return result('has a package.json, so it may be the source of a site; publish its build, such as the folder dist')
  }
  return result(names.includes('index.html') ? '' : 'has no index.html at its top, so visitors get a list of its files')
}
