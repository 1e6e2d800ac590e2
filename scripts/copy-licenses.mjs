/** Copies the licenses into the package that npm is packing. */
import { copyFileSync } from 'node:fs'

for (const name of ['LICENSE-APACHE', 'LICENSE-MIT']) copyFileSync(new URL(`../${name}`, import.meta.url), name)
