/**
 * People paste hints without thinking. So no hint is a command that removes something. `scripts/check-docs.ts` checks
 * that all hinted commands exist.
 */
import type { Command } from 'commander'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { runCommand } from '../../../test/support/peers/index.ts'
import { Context } from '../src/context.ts'
import type { Io } from '../src/io.ts'
import { createProgram } from '../src/program.ts'

const PACKAGES = join(import.meta.dirname, '..', '..')
const CID = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'
const REMOVES =
  /^(?:\w+ )?(?:rm|gc|unpublish|unfollow)\b|^cluster recover|--(?:expire-in(?! never)|keep|replace|delete-key|remove-pins)\b|\.keep \d/u

/** The commands in the messages of a package, without the word `pinset`. */
function listHints(name: string): readonly string[] {
  const source = join(PACKAGES, name, 'src')
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => /\.tsx?$/u.test(file))
  return files.flatMap((file) => {
    const code = readFileSync(join(source, file), 'utf8').replaceAll(/^ *(?:\/\*\*|\*|\/\/).*$/gmu, '')
    return Array.from(code.matchAll(/(?:[`"]pinset |commandText\(\s*['`])([^`"'\\]*)/gu), ([, words = '']) => words)
  })
}

function isRemoval(hint: string): boolean {
  return REMOVES.test(hint) && !hint.endsWith('--help')
}

function listCommands(command: Command): readonly Command[] {
  return command.commands.flatMap((child) => [child, ...listCommands(child)])
}

describe('hints', () => {
  it('of the commands remove nothing', () => {
    expect(listHints('cli')).toContain('up INVITATION')
    expect(listHints('cli').filter(isRemoval)).toEqual([])
  })

  it('of a peer may name a command that removes, for example at a limit, but never say what to remove', () => {
    const packages = readdirSync(PACKAGES).filter((name) => existsSync(join(PACKAGES, name, 'src')))
    const removals = packages.flatMap(listHints).filter(isRemoval)
    expect(removals.filter((hint) => !/(?:rm|unpublish|unfollow|recover|^verify --replace)$/u.test(hint))).toEqual([])
  })

  it('of a peer, the web page and the alerts name no service, because a machine may be a container', () => {
    const packages = readdirSync(PACKAGES).filter((name) => name !== 'cli' && existsSync(join(PACKAGES, name, 'src')))
    const withService = packages.flatMap((name) =>
      listHints(name)
        .filter((hint) => /^(?:up|down)\b/u.test(hint))
        .map(() => name),
    )

    // The invitation of the page and the refused connection name the container too. `config` describes PINSET_JOIN.
    expect(withService).toEqual(['client', 'config', 'dashboard'])
    for (const file of ['monitoring/alerts.yml', 'containers/README.md']) {
      expect(readFileSync(join(PACKAGES, '..', file), 'utf8')).not.toMatch(/pinset (?:up|down)\b|systemd|systemctl/u)
    }
  })

  it('make nothing public', () => {
    const packages = readdirSync(PACKAGES).filter((name) => existsSync(join(PACKAGES, name, 'src')))
    expect(packages.flatMap(listHints).filter((hint) => /--public|--allow-secrets/u.test(hint))).toEqual([])
  })

  it.each(['rn a', 'pin rn a', 'cluster rm bob', 'dow', 'leavee', 'unpublic a', 'rm a --al', 'leave --forc', 'gc'])(
    'do not guess that `%s` should remove something',
    async (line) => {
      const { stderr } = await runCommand(line.split(' '))
      expect(stderr).toMatch(/^pinset: unknown \w+ '[\w-]+'; see `pinset [a-z ]*--help`\n$/u)
    },
  )

  it.each([
    ['stauts', 'status?'],
    ['restore photos', '`pinset get` for files'],
    ['restart', '`pinset up`'],
    ['share photos', '`pinset link`'],
    ['join --help', "unknown command 'join'; use `pinset up INVITATION`"],
    ['daemon -h', "unknown command 'daemon'; use `pinset up`"],
    ['help daemon', "unknown command 'daemon'"],
    ['peers vote --help', "unknown command 'vote'"],
    ['cluster set replication some', 'write a number of peers'],
    ['cluster set visibility open', 'not one of private, public'],
    ['peers set bob away auto', 'not one of on, off'],
    ['undelete --all', 'name what to bring back'],
    ['add -r 1 photos', 'use --replication 1'],
    ['join', '`pinset up INVITATION`'],
    [`add ${CID}`, `\`pinset pin add ${CID}\``],
    [`pin ${CID}`, `\`pinset pin add ${CID}\``],
  ])('lead from `%s` to the right command', async (line, hint) => {
    expect(await runCommand(line.split(' '))).toMatchObject({ code: 1, stderr: expect.stringContaining(hint) })
  })
})

it('there are at most 62 commands and 80 flags to learn, with hidden ones and second names of commands', () => {
  const program = createProgram(new Context(process as unknown as Io), () => {})
  const commands = listCommands(program).filter((command) => command.commands.length === 0)
  const flags = new Set([program, ...commands].flatMap(({ options }) => options.map(({ long }) => long)))

  expect(commands.flatMap((command) => [command.name(), ...command.aliases()]).length).toBeLessThanOrEqual(62)
  expect(flags.size).toBeLessThanOrEqual(80)
})

it('a letter stands for one option, except where ipfs-cluster-ctl has two', () => {
  const program = createProgram(new Context(process as unknown as Io), () => {})
  const options = listCommands(program).flatMap((command) => command.options.filter(({ short }) => short))
  const ambiguous = options.filter((one) => options.some(({ short, long }) => short === one.short && long !== one.long))
  expect(new Set(ambiguous.map(({ short }) => short))).toEqual(new Set(['-r', '-w']))
})
