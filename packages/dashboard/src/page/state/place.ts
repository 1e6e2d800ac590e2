/**
 * The part of the page's address after `#`, such as `#name=photos&version=2&path=summer&file=sea.jpg`. So Back, reload
 * and bookmarks work.
 */
import { cidFromText } from '@pinset/endpoints'
import type { ListedName } from '@pinset/interface'
import { attempt } from '@pinset/model'

/** A folder or a file in one version of a name. */
export interface Place {
  /** Empty: the pins without a name for `cid`. */
  readonly name: string
  /** Empty: the administrators. */
  readonly owner: string
  /** The newest version with this CID. Empty: any CID. */
  readonly cid: string
  /** 0: the newest version. */
  readonly version: number
  /** The folder below the root, without a slash at its ends. */
  readonly path: string
  /** The open file in this folder. Empty: none. */
  readonly file: string
}

/** Null: the hash names no pin. */
export function hashToPlace(hash: string): Place | null {
  const fields = new URLSearchParams(hash.slice(1))
  const text = (name: keyof Place): string => fields.get(name) ?? ''
  const place = {
    name: text('name'),
    owner: text('owner'),
    cid: text('cid'),
    version: Number.parseInt(text('version'), 10) || 0,
    path: text('path').split('/').filter(isAddressable).join('/'),
    file: text('file'),
  }
  if (place.name !== '' && place.cid === '') return place
  return attempt(() => ({ ...place, cid: cidFromText(place.cid).toString() })) ?? null
}

export function placeToHash({ name, owner, cid, version, path, file }: Place): string {
  const fields = Object.entries({ name, owner, cid, version: version || '', path, file })
  const given = fields.flatMap(([key, value]) => (value === '' ? [] : [[key, String(value)]]))
  return `#${new URLSearchParams(given).toString().replaceAll('%2F', '/')}`
}

/**
 * The root of a name.
 *
 * @param isNewest - false: the version with this CID.
 */
export function placeOf({ name, owner, cid }: Pick<ListedName, 'name' | 'owner' | 'cid'>, isNewest = true): Place {
  const root = { version: 0, path: '', file: '' }
  if (name === '') return { ...root, name, owner: '', cid: cid.toString() }
  return { ...root, name, owner, cid: isNewest ? '' : cid.toString() }
}

/**
 * A directory may have any bytes as the name of an entry, but the path of a URL cannot name them all. The API shows
 * U+FFFD for bytes that are not UTF-8.
 */
export function isAddressable(name: string): boolean {
  return name.isWellFormed() && !/^\.{0,2}$|[/\0\ufffd]/u.test(name)
}
