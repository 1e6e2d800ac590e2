/** Errors of this package. Errors that several packages share are in `@pinset/interface`. */

/** A database is missing. */
export class DatabaseMissingError extends Error {
  override readonly name = 'DatabaseMissingError'
  readonly code = 'ERR_DATABASE_MISSING'

  constructor(path: string) {
    super(`no database at ${path}`)
  }
}

/** Another program or a newer version has made the database. */
export class StorageFormatError extends Error {
  override readonly name = 'StorageFormatError'
  readonly code = 'ERR_STORAGE_FORMAT'
}

/** A write has failed. Nothing more is written until the storage is opened again. */
export class StorageFailedError extends Error {
  override readonly name = 'StorageFailedError'
  readonly code = 'ERR_STORAGE_FAILED'
}

/** The folder of an open database was deleted or replaced. */
export class DatabaseGoneError extends Error {
  override readonly name = 'DatabaseGoneError'
  readonly code = 'ERR_DATABASE_GONE'

  constructor(path: string) {
    super(`${path} was deleted or replaced while it was open`)
  }
}
