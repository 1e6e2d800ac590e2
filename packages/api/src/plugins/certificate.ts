/** The TLS certificate of the API. A renewed certificate is used without a restart. */
import { InvalidRequestError, type Logger, messageOf } from '@pinset/interface'
import { readFileSync, unwatchFile, watchFile } from 'node:fs'
import { createSecureContext, type SecureContextOptions, type Server } from 'node:tls'

/** Paths of PEM files. */
export interface TlsFiles {
  /** The certificate, and after it the certificates of the authorities that have signed it. */
  readonly cert: string
  readonly key: string
}

/** @throws {InvalidRequestError} when a file is missing or wrong, or the key does not belong to the certificate. */
export function readCertificate({ cert, key }: TlsFiles): SecureContextOptions {
  try {
    const found = { cert: readFileSync(cert), key: readFileSync(key) }
    createSecureContext(found)
    return found
  } catch (cause) {
    throw new InvalidRequestError(
      `the TLS certificate ${cert} with the key ${key} cannot be used: ${messageOf(cause)}; correct the settings api.tls.cert and api.tls.key`,
      { cause },
    )
  }
}

/** Uses the files again whenever one of them has changed. @returns a function that ends this. */
export function followCertificate(
  server: Server,
  files: TlsFiles,
  { checkMs, logger }: { readonly checkMs: number; readonly logger: Logger },
): () => void {
  const renew = (): void => {
    try {
      server.setSecureContext(readCertificate(files))
      logger.info('The HTTP API uses the new TLS certificate', { file: files.cert })
    } catch (error) {
      // The two files do not change at the same time.
      logger.warn('The HTTP API still uses the old TLS certificate', { reason: messageOf(error) })
    }
  }
  const paths = [files.cert, files.key]
  for (const path of paths) watchFile(path, { interval: checkMs, persistent: false }, renew)
  return () => {
    for (const path of paths) unwatchFile(path, renew)
  }
}
