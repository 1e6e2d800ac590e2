/**
 * The commands in README.md and docs/guide, and machines on which a test types them.
 *
 * The first line of a block says what the test does with it:
 *
 * - "sh": types the commands on the machine `nas`.
 * - "sh office": types them on the machine `office`.
 * - "console": also compares the output. The character … means any text.
 * - "sh test/NAME" or "console test/NAME": nothing, because the test with this name runs the commands.
 * - "sh untested": nothing, for example because the commands need systemd.
 */
import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

import { type Host, SpawnedCluster, SpawnedPeer } from './spawned-cluster.ts'

export const REPOSITORY = join(import.meta.dirname, '..', '..', '..')

export interface Block {
  /** The file, from the root of the repository. */
  readonly page: string
  /** The heading above. */
  readonly section: string
  readonly line: number
  readonly language: string
  /** The word after the language. */
  readonly note: string
  readonly text: string
}

/** All blocks of code in a page. */
export function blocksOf(page: string): readonly Block[] {
  const blocks: Block[] = []
  let section = ''
  let open: { readonly block: Block; readonly indent: number; readonly lines: string[] } | undefined
  for (const [index, line] of readFileSync(join(REPOSITORY, page), 'utf8').split('\n').entries()) {
    const fence = /^( *)```(\S*) ?(.*)$/u.exec(line)
    if (open !== undefined && fence !== null) {
      blocks.push({ ...open.block, text: open.lines.join('\n') })
      open = undefined
    } else if (open !== undefined) {
      open.lines.push(line.slice(open.indent))
    } else if (fence !== null) {
      const [, indent = '', language = '', note = ''] = fence
      open = { block: { page, section, line: index + 1, language, note, text: '' }, indent: indent.length, lines: [] }
    } else {
      section = /^#+ (.*)$/u.exec(line)?.[1] ?? section
    }
  }
  return blocks
}

/** The text that a reader copies from the output, and pastes for the word INVITATION. */
export function findInvitation(output: string): string | undefined {
  return /pinset1[\w-]+/u.exec(output)?.[0]
}

/** Runs each command of a "console" block. Throws if the command does not print what the block shows. */
export async function compareOutput(text: string, run: (command: string) => Promise<string>): Promise<void> {
  for (const example of text.split(/^\$ /mu).slice(1)) {
    const [command = '', ...lines] = example.split('\n')
    const printed = await run(command)

    let rest = printed.replaceAll(/\s+/gu, ' ')
    for (const part of lines.join(' ').replaceAll(/\s+/gu, ' ').split('…')) {
      const at = rest.indexOf(part.trim())
      if (at === -1) throw new Error(`\`${command}\` does not print "${part.trim()}":\n${printed}`)
      rest = rest.slice(at + part.trim().length)
    }
  }
}

/** All machines share one computer, so each new peer needs its own name and free ports. */
const ANY_PORTS = ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0']
const PINSET = `#!/bin/sh
[ "$1" = init ] && shift && set -- init --name "$MACHINE" ${ANY_PORTS.join(' ')} "$@"
exec "$NODE" "${join(REPOSITORY, 'packages', 'cli', 'bin', 'pinset.js')}" "$@"
`
const SCP = `#!/bin/sh
to=../\${2%:} && mkdir -p "$to" && cp "$1" "$to"
`
/** What the reader of a page has on the first machine. */
const FILES = {
  'photos/beach.jpg': 'sun',
  'photos/cat.jpg': 'a cat',
  'films/holiday.mp4': 'waves',
  'blog/index.html': '<h1>My blog</h1>',
  'drafts/letter.txt': 'Dear all',
}

/** Each machine has a home directory, and its peer is in `~/.pinset` there. */
export class Machines extends SpawnedCluster {
  readonly #typed = new Set<string>()
  #invitation = ''

  /** The peer on this machine. The first call makes the machine. */
  machine(name: string): SpawnedPeer {
    const known = this.peers.find((peer) => peer.name === name)
    if (known !== undefined) return known
    const home = this.makeHome(name)
    for (const [path, text] of Object.entries(name === 'nas' ? FILES : {})) {
      mkdirSync(dirname(join(home, path)), { recursive: true })
      writeFileSync(join(home, path), text)
    }
    const peer = this.createPeer(name)
    this.peers.push(peer)
    return peer
  }

  protected makeHome(name: string): string {
    const home = this.directoryOf(name)
    mkdirSync(join(home, 'bin'), { recursive: true })
    for (const [program, text] of Object.entries({ pinset: PINSET, scp: SCP })) {
      writeFileSync(join(home, 'bin', program), text, { mode: 0o755 })
    }
    return home
  }

  protected override createPeer(name: string): SpawnedPeer {
    const host: Host = {
      initArguments: [],
      // A page may have changed the port of the API.
      spawn: (command, args, { env, ...options }) =>
        spawn(command, args, { ...options, env: { ...env, PINSET_API_LISTEN: '127.0.0.1:0' } }),
      fetch,
    }
    return new SpawnedPeer(name, join(this.directoryOf(name), '.pinset'), host)
  }

  /**
   * Types the commands of a block, and compares the output with the page. A block that was typed before is left out.
   */
  async type({ page, line, language, note, text }: Block): Promise<void> {
    const machine = this.machine(note === '' ? 'nas' : note)
    const key = `${machine.name} ${text}`
    if (this.#typed.has(key)) return
    this.#typed.add(key)
    try {
      if (language === 'console') await compareOutput(text, (command) => this.shell(machine, command))
      else await this.#run(machine, text)
    } catch (error) {
      throw new Error(`${page}:${line}: ${(error as Error).message}`, { cause: error })
    }
  }

  /** `pinset up` must install no service on this computer, so the peer runs in the foreground. */
  async #run(machine: SpawnedPeer, text: string): Promise<void> {
    for (const commands of text.replace('INVITATION', this.#invitation).split(/^(pinset up\b.*)$/mu)) {
      if (commands.startsWith('pinset up')) {
        await machine.stop()
        await machine.start({}, [...commands.split(' ').slice(1), '--foreground', '--name', machine.name, ...ANY_PORTS])
      } else if (commands.trim() !== '') {
        this.#invitation = findInvitation(await this.shell(machine, commands)) ?? this.#invitation
      }
    }
  }

  /** Runs commands in a terminal, answers a request with yes, and returns the output. */
  protected shell(machine: SpawnedPeer, commands: string): Promise<string> {
    const home = this.directoryOf(machine.name)
    const env = {
      PATH: `${join(home, 'bin')}:${process.env['PATH'] ?? ''}`,
      HOME: home,
      MACHINE: machine.name,
      NODE: process.execPath,
      SHELL: '/bin/sh',
      TERM: 'xterm',
    }
    const script = `set -eu; stty cols 120\n${this.#withRealAddresses(machine, commands)}`
    return new Promise((resolve, reject) => {
      const child = machine.host.spawn('script', ['-qec', script, '/dev/null'], { cwd: home, env })
      let printed = ''
      child.stdout?.setEncoding('utf8').on('data', (text: string) => {
        printed += text
      })
      child.on('error', reject)
      child.on('close', (code) => {
        // Text before this code was erased, such as progress.
        const lines = printed.split('\n').map((line) => line.split('\u001B[K').at(-1))
        if (code === 0) resolve(lines.join('\n'))
        else reject(new Error(`\`${commands.trim()}\` on ${machine.name} ended with ${code}:\n${printed}`))
      })
      child.stdin?.end('y\n')
    })
  }

  /** The pages use the default ports. */
  #withRealAddresses(machine: SpawnedPeer, commands: string): string {
    if (!/:909\d/u.test(commands)) return commands
    const peer = machine.pid === undefined ? this.machine('nas') : machine
    const { api, ipfsProxy = '', pinningService = '', gateway = '' } = peer.runFile
    return commands
      .replaceAll(/https?:\/\/[\w.]+:9094/gu, api)
      .replaceAll('http://127.0.0.1:9095', ipfsProxy)
      .replaceAll('http://127.0.0.1:9097', pinningService)
      .replaceAll(':9098', gateway.slice(gateway.lastIndexOf(':')))
  }
}
