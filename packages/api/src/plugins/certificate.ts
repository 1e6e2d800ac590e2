/** The TLS certificate of the API. A renewed certificate is used without a restart. */
import { InvalidRequestError, type Logger, messageOf } from '@pinset/interface'
import { fastifyPlugin } from 'fastify-plugin'
import { readFileSync, unwatchFile, watchFile } from 'node:fs'
import { createSecureContext, type SecureContextOptions, type Server } from 'node:tls'

import type { ApiSettings, TlsFiles } from '../api-init.ts'

interface Options {
  readonly logger: Logger
  readonly settings: ApiSettings
}

/**
 * Returns the contents of the two files.
 *
 * @throws {InvalidRequestError} when a file is missing or wrong, or the key does not belong to the certificate.
 */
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

/** Reads the files of `tls` again when one of them has changed. It checks them every `certificateCheckMs`. */
export const certificateReload = fastifyPlugin<Options>(async (app, { logger, settings }) => {
  const { tls, certificateCheckMs: interval } = settings
  if (tls === null) return

  const server = app.server as unknown as Server
  const renew = (): void => {
    try {
      server.setSecureContext(readCertificate(tls))
      logger.info('The HTTP API uses the new TLS certificate', { file: tls.cert })
    } catch (error) {
      // The two files do not change at the same time.
      logger.warn('The HTTP API still uses the old TLS certificate', { reason: messageOf(error) })
    }
  }

  for (const path of [tls.cert, tls.key]) {
    watchFile(path, { interval, persistent: false }, renew)
    app.addHook('onClose', async () => unwatchFile(path, renew))
  }
})
