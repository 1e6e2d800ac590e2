/** `pinset up` and `pinset down`. docs/decisions/services.md has the reasons. */
import { messageOf } from '@pinset/interface'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError, EXIT } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import { isInContainer, USE_SECOND_CONTAINER } from '../connection/container.ts'
import { stopPeer } from '../connection/stop-peer.ts'
import { findRunningPeer, signInUrl } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { isInvitationThere } from '../options/secrets.ts'
import { withDataOption } from '../output/format.ts'
import { execute, installService, removeService, type Service, succeeds, withRights } from '../service/service.ts'
import { chooseService, isInstalled, listServices, takeDown } from '../service/this-machine.ts'
import { createPeer, joinOrFound, NEW_PEER_OPTIONS } from './init.ts'
import { bootstrapFrom, runPeer, UNATTENDED_OPTIONS } from './start.ts'

const POLL_MS = 200
/** Each of the two waits has this limit, unless `--timeout` is given: for the process, and for the cluster. */
const WAIT_MS = 45_000
const CLEAN_UP_MS = 120_000
const SLOW_STOP_MS = 10_000
const SLOW_STOP =
  'still waiting: the peer ends its writes first. If its disk hangs, kill the process; no acknowledged change is lost'

const OPTIONS = {
  '--foreground': 'install no service, and run the peer until you press Ctrl-C',
  ...NEW_PEER_OPTIONS,
  ...UNATTENDED_OPTIONS,
} as const

type UpFlags = Flags<typeof OPTIONS>

export const UP: Command = {
  isLocal: true,
  summary: 'Create a cluster or join one, and keep the peer running',
  description:
    'Create the peer if it is missing, and run it as a service that starts with the machine. Without an invitation, a new peer creates a new cluster. Repeat the command to restart the peer with changed settings. Without a service manager, the peer runs until you press Ctrl-C.',
  arguments: {
    '[invitation]': 'the output of `pinset invite`, a file with it, or - for standard input (env PINSET_JOIN)',
  },
  options: OPTIONS,
  examples: ['pinset up', 'pinset up pinset1…', 'pinset up --peers nas,office,attic --secret secret'],
  run: up,
}

export const DOWN: Command = {
  summary: 'Stop the peer and its service; the data stays',
  description: 'Stop the peer, and remove its service. The data stays, and the peer stays a member of its cluster.',
  examples: ['pinset down'],
  async run(context) {
    const { directory, options, signal } = context
    if (options.api !== undefined) throw new CommandError('run this command on the machine of the peer, without --api')
    if (isInContainer(context.io.env)) {
      throw new CommandError('nothing was stopped, because the container would start again; stop the container instead')
    }

    const explaining = setTimeout(() => context.note(SLOW_STOP), SLOW_STOP_MS)
    const stopped = await takeDown(directory, signal).finally(() => clearTimeout(explaining))

    const text = stopped
      ? `The peer has stopped. Its data stays in ${directory}; \`pinset up\` starts it again.`
      : `No peer runs in ${directory}, and it has no service.`
    await context.print({ stopped, directory }, withDataOption(text, options.data))
  },
}

async function up(context: Context, given: string | undefined, flags: UpFlags): Promise<void> {
  const { directory, io, signal } = context
  const isContainer = isInContainer(io.env)
  if (isContainer && findRunningPeer(directory) !== null) {
    throw new CommandError('the peer runs already; to use new settings, restart its container', {
      details: ['To replace the peer, use `pinset init --force --join INVITATION`.', USE_SECOND_CONTAINER],
    })
  }

  const invitation = given ?? (io.env['PINSET_JOIN'] || undefined)
  const bootstrap = await bootstrapFrom(flags, io)
  if (bootstrap !== undefined && invitation !== undefined) {
    throw new CommandError('give an invitation or --peers, not both')
  }

  // Check only the argument: a container keeps its old invitation in PINSET_JOIN, and must still start.
  if (given !== undefined && flags.force !== true && existsSync(join(directory, 'removed'))) {
    throw new CommandError(
      `the peer in ${directory} is out of its cluster, and cannot use an invitation; nothing was changed. To join as a new peer, stop it if it runs, and add --force`,
    )
  }

  const { peers, secret = '' } = flags
  const startOptions = peers === undefined ? [] : ['--peers', peers, '--secret', resolve(secret)]
  const isForeground = flags.foreground === true || isContainer
  const services = isForeground ? [] : listServices(directory, startOptions)
  const prepare = (): Promise<void> => preparePeer(context, flags, { invitation, bootstrap })
  if (services.length === 0) {
    await prepare()
    if (!isForeground) context.note('This system has no service manager, so the peer runs here.')
    return await runPeer(context, bootstrap)
  }

  let service = services.find(isInstalled)
  await checkServiceOptions(context, flags, service)
  if (service !== undefined && (await runsAsWanted(context, service))) {
    await prepare()
  } else {
    service = await chooseService(services, signal)
    await prepare()
    await startService(context, service)
  }

  // The other listed machines may get their command only after this one has ended.
  if (bootstrap === undefined) await waitUntilReady(context, service)
  await printNextStep(context, service)
}

/** Refuses what the service would silently do in another way than the user expects. */
async function checkServiceOptions(
  { directory, options, io }: Context,
  flags: UpFlags,
  installed?: Service,
): Promise<void> {
  const { SUDO_USER, PINSET_PATH } = io.env
  if (SUDO_USER && process.getuid?.() === 0 && !(options.data ?? PINSET_PATH) && !existsSync(directory)) {
    throw new CommandError(
      'run this command without sudo; it asks for the right itself. For a peer of root, add --data',
    )
  }

  const { effectiveConfig, readConfigFile, settingVariables } = await import('@pinset/config')
  const unattended = ['PINSET_PEERS', 'PINSET_SECRET', 'PINSET_SECRET_FILE'].filter((name) => io.env[name])
  const [variable] = [...Object.keys(settingVariables(io.env)), ...unattended]
  if (variable !== undefined) {
    throw new CommandError(`a service does not get ${variable}; use an option or config.json, or add --foreground`)
  }

  // Wrong settings must not stop a peer that runs.
  const settings = flags.force === true ? undefined : await readConfigFile(join(directory, 'config.json'))
  if (settings !== undefined) effectiveConfig(settings, {})

  if (flags.secret === '-') throw new CommandError('a service reads the secret at each start; name a file')
  // The file on Windows has UTF-16.
  const definition = installed && readFileSync(installed.file, 'latin1').replaceAll('\0', '')
  if (flags.peers === undefined && definition?.includes('--secret') === true) {
    throw new CommandError('the service was installed with --peers and --secret; give these options again')
  }
}

/** Whether the peer runs as this service, with the present settings, so that it needs no restart. */
async function runsAsWanted({ directory, signal }: Context, service: Service): Promise<boolean> {
  // A peer deletes this file when it has joined. Until then it may get a new invitation, which it reads only at its
  // start.
  if (findRunningPeer(directory) === null || existsSync(join(directory, 'invitation'))) return false

  const modifiedMs = (name: string): number => statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
  if (modifiedMs('config.json') > modifiedMs('run.json')) return false
  return readFileSync(service.file).equals(service.definition) && (await succeeds([service.isEnabled], signal))
}

async function preparePeer(
  context: Context,
  flags: UpFlags,
  { invitation, bootstrap }: { invitation: string | undefined; bootstrap: Parameters<typeof runPeer>[1] },
): Promise<void> {
  const { directory, io, options } = context
  const stays = flags.force !== true && (await (await io.loadPeer()).hasPeer(directory))
  if (stays && (flags.name ?? flags.listen ?? flags.ipfs ?? options.api) !== undefined) {
    context.note(withDataOption('The peer exists, and keeps its settings; `pinset config` changes them.', options.data))
  }
  if (stays && invitation !== undefined && !isInvitationThere(invitation)) {
    return context.note('The file with the invitation is missing, so the peer stays as it is.')
  }
  if (flags.force === true && findRunningPeer(directory) !== null) {
    throw new CommandError('the old peer still runs; stop it with `pinset down` first')
  }

  const mode = bootstrap === undefined ? await joinOrFound(invitation, io) : ({ kind: 'list', ...bootstrap } as const)
  const { isNew } = await createPeer(context, { ...flags, mode, ifMissing: stays })
  if (isNew) context.note(`Created ${mode.kind === 'found' ? 'a new cluster' : 'a peer'} in ${directory}.`)
}

/** Replaces a running peer and its service. If the peer does not start, the service is as it was before. */
async function startService(context: Context, service: Service): Promise<void> {
  const { directory, signal } = context
  const before = isInstalled(service) ? { ...service, definition: readFileSync(service.file) } : undefined

  context.progress.show('starting the service')
  try {
    await takeDown(directory, signal)
    await installService(service, signal)
    await retry(context, () => context.connect({ data: directory }).health())
  } catch (cause) {
    const details = await readLog(service)
    const cleanUp = AbortSignal.timeout(CLEAN_UP_MS)
    if (isInstalled(service)) await removeService(service, cleanUp)
    // This start may fail too. The service manager then keeps trying.
    if (before !== undefined) await installService(before, cleanUp).catch(() => {})
    else await stopPeer(directory, { signal: cleanUp })

    const result = isInstalled(service) ? 'its earlier service stays' : 'no service is installed'
    const message = `the peer did not start, so ${result}. Solve the problem, and run the command again`
    throw new CommandError(message, { cause, details: [messageOf(cause), ...details] })
  }
}

async function waitUntilReady(context: Context, service: Service): Promise<void> {
  context.progress.show('waiting for the cluster')
  try {
    await retry(context, () => context.connect({ data: context.directory }).ready())
  } catch (cause) {
    if (context.io.interrupt.aborted) context.note('The service keeps running, and tries to reach the cluster.')
    const details = await readLog(service)
    const message = `the service runs and keeps trying, but ${messageOf(cause)}`
    throw new CommandError(message, { cause, details, exitCode: EXIT.timedOut })
  }
}

/** @throws the last error of `check` when the time is over. */
async function retry({ options, signal }: Context, check: () => Promise<void>): Promise<void> {
  let problem: unknown = new Error('the peer does not respond')
  const endMs = performance.now() + (options.timeout ?? WAIT_MS)

  while (!signal.aborted && performance.now() < endMs) {
    try {
      return await check()
    } catch (error) {
      if (!signal.aborted) problem = error
    }
    await sleep(POLL_MS)
  }
  throw problem
}

async function readLog(service: Service): Promise<readonly string[]> {
  const log = await execute(service.showLog, AbortSignal.timeout(CLEAN_UP_MS)).catch(() => '')
  return log.split(/\r?\n/u).filter((line) => line !== '')
}

async function printNextStep(context: Context, service: Service): Promise<void> {
  const client = context.connect({ data: context.directory })
  // A peer restarts its API when it has created a cluster.
  const { members = [] } = await client.cluster().catch(() => ({ members: undefined }))

  const text = [
    `Pinset runs as the service ${service.name}, and starts with this machine.`,
    `Web page: ${client.url}`,
    `As an administrator: ${signInUrl(context.directory)}`,
    `Log: ${withRights(service, service.showLog).join(' ')}`,
    withDataOption(nextStepText(members.length), context.options.data),
  ]
  context.progress.remove()
  await context.print({ service: service.name, api: client.url, members: members.length }, text.join('\n'))
}

function nextStepText(members: number): string {
  if (members === 0) return 'Next, run the same command on the other listed machines.'
  if (members >= 3) return `The cluster has ${members} machines. Next, keep a folder on them: \`pinset add FOLDER\``

  const invite =
    'Next, add a machine: run `pinset invite` here, and `pinset up INVITATION` there. With three, one may fail.'
  if (members === 1) return invite
  return `${invite}\nIf you stay with two, run \`pinset peers set NAME vote off\` for the one that is off more often. Otherwise, changes need both.`
}
