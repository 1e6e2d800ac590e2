import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

const SCRIPT = join(import.meta.dirname, '..', '..', 'scripts', 'check-imports.ts')

/**
 * Checks one package.
 *
 * @param imports - the file that each file imports.
 * @returns the problems.
 */
function check(imports: Readonly<Record<string, string>>, code = ''): string {
  const cwd = mkdtempSync(join(tmpdir(), 'pinset-imports-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), text)
  }
  write('ARCHITECTURE.md', '| 0 | [`one`](packages/one) |\n')
  write('packages/one/package.json', '{}')
  write('packages/one/src/code.ts', code)
  for (const [file, other] of Object.entries(imports)) {
    write(`packages/one/src/${file}.ts`, `import type { A } from './${relative(dirname(file), other)}.ts'\n`)
  }
  const { status, stderr } = spawnSync(process.execPath, [SCRIPT], { cwd, encoding: 'utf8' })
  expect(status).toBe(/import cycle|has no limit/u.test(stderr) ? 1 : 0)
  return stderr.replaceAll('packages/one/src/', '')
}

describe('check:imports', () => {
  it('accepts folders that import in one direction, also from and to files beside them', () => {
    expect(check({ index: 'a/1', 'a/1': 'b/1', 'a/2': 'a/1', 'b/1': 'types' })).not.toContain('cycle')
  })

  it('refuses two folders that import each other, and names the imports', () => {
    const problems = check({ 'a/1': 'b/1', 'b/2': 'a/2' })
    expect(problems).toMatch(/cycle between folders: (a → b → a|b → a → b)/u)
    expect(problems).toContain('b/2.ts imports a/2.ts')
  })

  it.each([
    'texts.map(CID.parse)',
    'CID.decodeFirst(bytes)',
    'const { parse } = CID',
    "import { CID as Link } from 'multiformats/cid'",
    "import { base58btc } from 'multiformats/bases/base58'",
    "import { peerIdFromString } from '@libp2p/peer-id'",
    "import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'",
    "await import('@ipld/dag-json')",
  ])('refuses a way around the parsers: %s', (code) => {
    expect(check({}, code)).toContain('has no limit; use packages/')
  })

  it.each([
    ['through a file beside a folder', { 'a/1': 'context', context: 'a/2' }],
    ['inside of a folder', { 'page/a/1': 'page/b/1', 'page/b/2': 'page/c/1', 'page/c/2': 'page/a/2' }],
    ['of two files', { 'a/1': 'a/2', 'a/2': 'a/1' }],
  ])('refuses a cycle %s', (_, imports) => {
    expect(check(imports).match(/import cycle/gu)).toHaveLength(1)
  })
})
