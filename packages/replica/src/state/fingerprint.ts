/** Nodes with the same version must have the same `apply`. Otherwise they give different outcomes for one command. */
import { InvalidRequestError } from '@pinset/interface'
import jsTokens from 'js-tokens'
import { hash } from 'node:crypto'

import type { StateMachine } from '../state-machine.ts'

type Machine = Partial<Pick<StateMachine<unknown, unknown>, 'version' | 'fingerprint' | 'unchecked' | 'apply'>>

interface Build {
  readonly version: number
  /** Undefined: the machine is not checked. */
  readonly fingerprint: string | undefined
}

const LAYOUT = new Set(['WhiteSpace', 'LineTerminatorSequence', 'SingleLineComment', 'MultiLineComment'])
const CLOSING = new Set<string | undefined>([')', ']', '}'])

/** See `StateMachine.fingerprint`. */
export function fingerprintOf({ fingerprint, unchecked, apply }: Machine): string | undefined {
  if (fingerprint !== undefined || unchecked === true) return fingerprint
  return hash('sha256', JSON.stringify(listTokens(String(apply)))).slice(0, 16)
}

/** Leaves out what tools change: comments, spaces, semicolons, last commas and the kind of quotes. */
function listTokens(code: string): string[] {
  const tokens = Array.from(jsTokens(code))
    .filter(({ type, value }) => !LAYOUT.has(type) && value !== ';')
    .map(({ type, value }) => (type === 'StringLiteral' ? `"${value.slice(1, -1)}"` : value))
  return tokens.filter((token, at) => token !== ',' || !CLOSING.has(tokens[at + 1]))
}

/** @throws {InvalidRequestError} when a new node has the version of this machine, but another fingerprint. */
export function checkNewcomerFingerprint(machine: Machine, newcomer: Build): void {
  checkFingerprint('the new node', newcomer, { version: machine.version ?? 1, fingerprint: fingerprintOf(machine) })
}

/** @throws {InvalidRequestError} when the builds have the same version, but different fingerprints. */
export function checkFingerprint(node: string, build: Build, { version, fingerprint }: Build): void {
  const isComparable = build.version === version && build.fingerprint !== undefined && fingerprint !== undefined
  if (!isComparable || build.fingerprint === fingerprint) return

  throw new InvalidRequestError(
    `${node} has a changed \`apply\` with the same version, so it could give other outcomes; increase the version of the state machine to ${version + 1}. ` +
      `If every command still has the same effect, give the machine \`fingerprint: ${JSON.stringify(fingerprint)}\` instead, until its next version`,
  )
}
