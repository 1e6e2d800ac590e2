import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { execFile, execFileSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'

import { cidOf, runCommand } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { hasTools } from '../../../test/support/tools.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { cluster } = shared
const BIN = fileURLToPath(new URL('../bin/pinset.js', import.meta.url))

async function suggested(...words: readonly string[]): Promise<readonly string[]> {
  const { stdout } = await runCommand(['completion', 'bash', '--', ...words])
  return stdout.split('\n').flatMap((line) => (line === '' ? [] : [line.split('\t')[0] ?? '']))
}

/** Runs a script with the command `pinset`, and without the settings of the user. */
async function runInShell(shell: string, script: string): Promise<{ stdout: string; stderr: string }> {
  const HOME = await mkdtemp(join(tmpdir(), 'pinset-shell-'))
  onTestFinished(() => rm(HOME, { recursive: true }))
  const pinset = `"${process.execPath}" "${BIN}"`
  const define = shell === 'fish' ? `function pinset; ${pinset} $argv; end` : `pinset() { ${pinset} "$@"; }`
  const env = { PATH: process.env['PATH'], HOME, NODE_OPTIONS: '--conditions=pinset-source' }
  return await promisify(execFile)(shell, ['-c', `${define}\n${script}`], { env })
}

/** Each script prints what the shell offers for `pinset config api.tls`. */
const COMPLETE_IN = {
  bash: `eval "$(pinset completion bash)"
    COMP_WORDS=(pinset config api.tls); COMP_CWORD=2; _pinset; printf "%s\\n" "\${COMPREPLY[@]}"`,
  fish: `pinset completion fish | source
    complete -C "pinset config api.tls" | string replace -r "\\t.*" ""`,
  // zsh lists completions only in a terminal, so the script prints the list that `_describe` gets.
  zsh: `eval "$(pinset completion zsh)"
    _describe() { print -l -- \${\${(P)2}%%:*} }
    words=(pinset config api.tls); CURRENT=3; $_comps[pinset]`,
}

describe('commands/completion.ts', () => {
  it('suggests commands, options, their values and settings', async () => {
    expect(await suggested('pe')).toEqual(['peers'])
    expect(await suggested('vers')).toEqual(['versions'])
    expect(await suggested('peers', '')).toEqual(expect.arrayContaining(['ls', 'add', 'rm']))
    expect(await suggested('pin', 'add', '--mo')).toEqual(['--mode'])
    expect(await suggested('--json', 'pin', 'add', '--mode', '')).toEqual(['recursive', 'direct'])
    expect(await suggested('config', 'api.tls')).toEqual(['api.tls.cert', 'api.tls.key'])
  })

  it('suggests nothing where a file is wanted, so that the shell completes its name', async () => {
    expect(await suggested('add', '')).toEqual([])
    expect(await suggested('get', 'photos', '--output', '')).toEqual([])
  })

  it('suggests the names of pins and peers from the running peer', async () => {
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a'), name: 'my photos' })
    const pinset = against(shared)
    // On a busy machine, the peer may not answer in time.
    const names = async (...words: readonly string[]): Promise<string> =>
      (await pinset(['completion', 'bash', '--', ...words])).stdout
    await expect.poll(() => names('pin', 'rm', String.raw`my\ p`)).toContain('my photos\t')
    await expect.poll(() => names('diff', 'my photos@')).toContain('my photos@1\t')
    await expect.poll(() => names('rollback', '--owner', '')).toBe('local\t\n')
    const [member] = cluster.clusterStatus().members
    await expect.poll(() => names('peers', 'rm', '')).toContain(`${member?.name}\t`)
  })

  for (const [shell, script] of Object.entries(COMPLETE_IN)) {
    it.skipIf(!hasTools(shell))(`the script completes a setting in ${shell}`, async () => {
      expect(await runInShell(shell, script)).toEqual({ stdout: 'api.tls.cert\napi.tls.key\n', stderr: '' })
    })
  }

  it('the script for bash completes names with spaces, also after a quote', async () => {
    const { stdout: completion } = await runCommand(['completion', 'bash'])
    const script = `${completion}
      pinset() { printf 'my photos\\tbafy\\n'; }
      COMP_CWORD=2
      for word in my '"my'; do COMP_WORDS=(pinset rm "$word"); _pinset; echo "$COMPREPLY"; done`
    expect(execFileSync('bash', ['-c', script], { encoding: 'utf8' })).toBe('my\\ photos\nmy photos\n')
  })
})
