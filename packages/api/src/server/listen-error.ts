/** The server cannot listen on this address. */
export class ApiListenError extends Error {
  override readonly name = 'ApiListenError'
  readonly code = 'ERR_API_LISTEN'
}

/**
 * Turns an error of `listen` into an error that says what to do.
 *
 * @param setting - the setting that has the address, such as `api.listen`.
 */
export function listenError(error: unknown, host: string, port: number, setting: string): ApiListenError {
  const code = (error as { readonly code?: string }).code ?? ''
  const where = `${host}:${port}`
  const change = `with \`pinset config ${setting} HOST:PORT\``
  const reasons: Readonly<Record<string, string>> = {
    EADDRINUSE: `${where} is in use; stop the program that uses it, or choose another port ${change} (0: any free port)`,
    EACCES: `no permission to listen on ${where}; choose a port above 1023 ${change}`,
    EADDRNOTAVAIL: `this machine has no address ${host}; choose 127.0.0.1, or 0.0.0.0 for all addresses, ${change}`,
    ENOTFOUND: `the name ${host} is not known; choose 127.0.0.1, or 0.0.0.0 for all addresses, ${change}`,
  }

  const reason = reasons[code] ?? `listening on ${where} failed (${code === '' ? String(error) : code})`
  return new ApiListenError(`the HTTP API cannot start: ${reason}`, { cause: error })
}
