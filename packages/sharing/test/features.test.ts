/** The tests of a feature are in its folder. This file runs them all; choose some with `-t`. */
import { globSync } from 'node:fs'
import { join } from 'node:path'

const sources = join(import.meta.dirname, '..', 'src')
for (const file of globSync('**/*.test.ts', { cwd: sources })) await import(join(sources, file))
