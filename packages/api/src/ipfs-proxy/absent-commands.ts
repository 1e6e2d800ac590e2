/** The errors for commands of Kubo that do not work through the proxy. Each says why, and what to do. */
import { NotImplementedError } from '@pinset/interface'

import { ForbiddenError } from '../failure.ts'

const NAMES = 'Pinset has versioned names instead: see `pinset versions` and `pinset publish`'
const USE_KUBO = 'For this command, let the peer use a Kubo (the setting ipfs.api)'

/** What to use instead, for a command or for all commands with this first word. */
const INSTEAD: ReadonlyMap<string, string> = new Map([
  ['files', 'It has no MFS, because those files would exist on only one peer. Use `add`, `ls` and `cat` instead'],
  ['name', `It publishes no IPNS names, but \`pin add\` takes them. ${NAMES}`],
  ['key', `The keys of IPNS belong to one IPFS node. ${NAMES}`],
  ['swarm', 'To name a node that has some content, use `pinset pin add CID --origin ADDRESS`'],
  ['block/rm', 'Use `pin rm`, and then `repo gc`'],
  ['pin/verify', 'Use `pinset verify --content`'],
  ['repo/verify', 'Use `pinset verify --content`'],
])

function reasonsFor(command: string): string[] {
  const reason = INSTEAD.get(command) ?? INSTEAD.get(command.split('/')[0] ?? '')
  return reason === undefined ? [] : [reason]
}

/** The proxy never passes this command on. */
export function refusedCommand(command: string): Error {
  const sentences = [
    `the IPFS proxy of Pinset does not take the command ${JSON.stringify(command.slice(0, 80))}`,
    ...reasonsFor(command),
    'If the peer uses a Kubo, run the command with the API of that Kubo',
  ]
  return new ForbiddenError(sentences.join('. '))
}

/** Only a Kubo has this command. */
export function absentCommand(command: string): Error {
  const first = `the built-in IPFS node does not have the command ${JSON.stringify(command.slice(0, 80))}`
  return new NotImplementedError([first, ...reasonsFor(command), USE_KUBO].join('. '))
}

/** Only a Kubo has these paths. */
export function absentPaths(namespace: 'IPNS' | 'MFS'): Error {
  return new NotImplementedError(
    `with the built-in IPFS node, this command takes no ${namespace} path; give a path that begins with /ipfs/. ${USE_KUBO}`,
  )
}
