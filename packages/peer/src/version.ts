import { existsSync, readFileSync } from 'node:fs'

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  readonly version: string
}
/** The bundler writes this file. */
const buildId = new URL('build-id', import.meta.url)

/** The version in package.json. The program `pinset` adds a hash of its code, as in `0.1.0+3f9a1c2`. */
export const VERSION = existsSync(buildId) ? `${version}+${readFileSync(buildId, 'utf8')}` : version
