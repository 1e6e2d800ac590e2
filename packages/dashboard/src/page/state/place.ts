/**
 * The part of the page's address after `#`, such as `#name=photos&version=2&path=summer&file=sea.jpg`. So Back, reload
 * and bookmarks work.
 */
import { cidFromText } from '@pinset/endpoints'
import { type ListedName, UNNAMED } from '@pinset/interface'
import { attempt } from '@pinset/model'

/** A folder or a file in one version of a name. It has a name, a CID, or both. */
export interface Place {
  /** Missing: the pins without a name for `cid`. */
  readonly name?: string | undefined
  /** Missing: the administrators. For pins without a name: any owner. */
  readonly owner?: string | undefined
  /** Selects the newest version with this CID. */
  readonly cid?: CID | undefined
  /** Missing: the newest version. */
  readonly version?: number | undefined
  /** The folder below the root, without a slash at its ends. Missing: the root. */
  readonly path?: string | undefined
  /** The open file in this folder. */
  readonly file?: string | undefined
}

type CID = ListedName['cid']

/** @returns undefined if the hash names no pin, or has a malformed CID. */
export function hashToPlace(hash: string): Place | undefined {
  const fields = new URLSearchParams(hash.slice(1))
  const read = (key: keyof Place): string | undefined => fields.get(key) || undefined
  const place = {
    name: read('name'),
    owner: read('owner'),
    version: Number(read('version')) || undefined,
    path: read('path')?.split('/').filter(isAddressable).join('/') || undefined,
    file: read('file'),
  }

  const cid = read('cid')
  if (cid !== undefined) return attempt(() => ({ ...place, cid: cidFromText(cid) }))
  return place.name === undefined ? undefined : place
}

/** Leaves out missing and empty fields, so each place has one hash. */
export function placeToHash({ name, owner, cid, version, path, file }: Place): string {
  const fields = new URLSearchParams()
  for (const [key, value] of Object.entries({ name, owner, cid, version, path, file })) {
    if (value) fields.set(key, value.toString())
  }
  return `#${fields.toString().replaceAll('%2F', '/')}`
}

/**
 * The hash that opens a row of the list.
 *
 * @param isByCid - open the version with the CID of the row, instead of the newest one.
 */
export function rowToHash({ name, owner, cid }: ListedName, isByCid: boolean): string {
  if (name === UNNAMED) return placeToHash({ cid })
  return placeToHash({ name, owner, cid: isByCid ? cid : undefined })
}

/** The same folder or file in the newest version. */
export function inNewest({ name, owner, path, file }: Place): Place {
  return { name, owner, path, file }
}

/** The names of the folders below the root, followed by the name of the open file. */
export function segmentsOf({ path, file }: Place): readonly string[] {
  const folders = path?.split('/') ?? []
  return file === undefined ? folders : [...folders, file]
}

/**
 * A directory may have any bytes as the name of an entry, but the path of a URL cannot name them all. The API shows
 * U+FFFD for bytes that are not UTF-8.
 */
export function isAddressable(name: string): boolean {
  return name.isWellFormed() && !/^\.{0,2}$|[/\0\ufffd]/u.test(name)
}
