import { InvalidRequestError } from '@pinset/interface'
import { isLoopback } from '@pinset/model'

import { OFF } from './setting.ts'

const MAX_PORT = 65_535

/**
 * Splits `HOST:PORT`. An IPv6 host is in brackets, and is returned without them.
 *
 * @throws {InvalidRequestError} when the text has another form, or the port is too high.
 */
export function apiAddress(text: string): { readonly host: string; readonly port: number } {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^:/\s]+)):(\d{1,5})$/u.exec(text)
  const port = Number(match?.[3])
  if (match === null || port > MAX_PORT) {
    throw new InvalidRequestError(
      `"${text}" is not an address for the API; write it as HOST:PORT, for example 127.0.0.1:9094`,
    )
  }
  return { host: match[1] ?? match[2] ?? '', port }
}

/** Whether other machines can reach an API with this setting. */
export function isOpenAddress(address: string): boolean {
  return address !== OFF && !isLoopback(apiAddress(address).host)
}
