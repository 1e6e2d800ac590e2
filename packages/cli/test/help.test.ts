import type { Command } from 'commander'
import { describe, expect, it } from 'vitest'

import { runCommand } from '../../../test/support/peers/index.ts'
import { Context } from '../src/context.ts'
import type { Io } from '../src/io.ts'
import { createProgram } from '../src/program.ts'

const program = createProgram(new Context(process as unknown as Io), () => {})

async function helpOf(...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand([...words, '--help'])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  return stdout
}

/** The command itself, and all visible commands below it. */
function commandsOf(command: Command, words: readonly string[] = []): { words: readonly string[]; isGroup: boolean }[] {
  const children = command.createHelp().visibleCommands(command)
  return [
    { words, isGroup: children.length > 0 },
    ...children.flatMap((child) => commandsOf(child, [...words, child.name()])),
  ]
}

/** The text between a heading and the next empty line. */
function section(help: string, heading: string): string {
  return help.split('\n\n').find((part) => part.startsWith(heading)) ?? ''
}

describe('help.ts', () => {
  it('the first page fits on a screen, begins with what Pinset is, and names all commands', async () => {
    const help = await helpOf()

    expect(help.split('\n').length).toBeLessThanOrEqual(45)
    expect(help).toMatch(/^Pinset keeps /u)
    expect(section(help, 'Machines:')).toMatch(/^Machines:\n {2}up .*\n {2}peers /su)
    expect(section(help, 'Content:')).toMatch(/^Content:\n {2}pin /u)
    expect(section(help, 'More commands:')).toMatch(/\binit\b/u)
    const named = [...help.matchAll(/^ {2}([a-z]+) {2}|(?<=: {2,}|, )([a-z]+)(?=,|$)/gmu)].map(
      ([, own, listed]) => own ?? listed,
    )
    for (const { words } of commandsOf(program).slice(1)) expect(named).toContain(words[0])
  })

  it('every page fits into 80 columns', async () => {
    for (const { words } of commandsOf(program)) {
      expect((await helpOf(...words)).split('\n').filter((line) => line.length > 80)).toEqual([])
    }
  })

  it('every command has an example, and points to the options of all commands', async () => {
    for (const { words } of commandsOf(program).filter(({ isGroup }) => !isGroup)) {
      const help = await helpOf(...words)
      // Some groups list by default, such as `pinset invitations`.
      const command = words.join(' ').replace(/ ls$/u, '')

      expect(section(help, 'Example')).toContain(`pinset ${command}`)
      expect(help).toContain('`pinset --help` shows the options of all commands')
    }
  })

  it.each([
    ['add', '--exclude', ['--chunker', '--cid-version', '--if-newest', '--replication-min']],
    ['init', '--join', ['--secret']],
  ])('%s shows rare options after the common ones', async (command, common, rare) => {
    const help = await helpOf(command)
    const first = section(help, 'Options:')

    expect(first).toContain(`  ${common} `)
    for (const flag of rare) {
      expect(first).not.toContain(`${flag} `)
      expect(help.slice(help.indexOf(first) + first.length)).toContain(`${flag} `)
    }
  })

  it('the help of init explains --api once, as the address of the new peer', async () => {
    expect((await helpOf('init')).match(/--api <.*/gu)).toEqual([
      expect.stringContaining('address of the HTTP API of the new peer'),
    ])
  })
})
