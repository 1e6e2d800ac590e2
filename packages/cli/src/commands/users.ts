/** `pinset users`: who may use the HTTP API from other machines, and how much they may store. */
import { ADDED_USER, ME, USER } from '@pinset/endpoints'
import {
  ADMIN_OWNER,
  type OwnerUsage,
  type QuotaChange,
  type Scope,
  SCOPES,
  type UserWithUsage,
} from '@pinset/interface'
import { bytesText, numberText, ownerToName, parseBytes, usageText } from '@pinset/model'
import { InvalidArgumentError } from 'commander'

import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { lifetime } from '../options/arguments.ts'
import { someOf } from '../options/names.ts'
import { passwordFrom, restrictOutput } from '../options/secrets.ts'
import { dateText, quoted, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const COLUMNS: readonly Column<UserWithUsage>[] = [
  { title: 'NAME', least: 12, cell: ({ name }) => name },
  { title: 'SCOPE', least: 5, cell: ({ scope }) => scope },
  { title: 'OWNER', least: 5, cell: ({ owner }) => ownerToName(owner) },
  { title: 'PINS', least: 4, cell: ({ pins, maxPins }) => shareText(pins, maxPins, numberText) },
  { title: 'SIZE', least: 7, cell: ({ bytes, maxBytes }) => shareText(bytes, maxBytes, bytesText) },
  { title: 'EXPIRES', least: 20, cell: ({ expireAtMs }) => expiryText(expireAtMs) },
  { title: 'ADDED', least: 20, cell: ({ createdMs }) => dateText(createdMs) },
  { title: 'UPLOADS', least: 7, cell: ({ visibility }) => visibility ?? '', usual: '' },
]

const NO_LIMIT = 'none'

const QUOTA_OPTIONS = {
  '--max-bytes <size>': {
    about: `the quota for content, such as 10GB, or ${NO_LIMIT}`,
    parse: limit(parseBytes, '10GB'),
  },
  '--max-pins <count>': {
    about: `the quota for pins and their versions, or ${NO_LIMIT}`,
    parse: limit(parseCount, '1000'),
  },
} as const

type QuotaFlags = Flags<typeof QUOTA_OPTIONS>

const ADD_OPTIONS = {
  '--scope <scope>': {
    about: 'read: see everything; add: only add; pin: manage their own pins; admin: everything',
    choices: SCOPES,
    default: 'pin',
  },
  '--owner <name>': 'share the pins and the quota of another user; local: of the administrators',
  '--expire-in <duration>': { about: 'refuse the token after this time, such as 24h or 7d', parse: lifetime },
  '--public': 'make the uploads of this user public, for tools that cannot ask for it',
  '--password-stdin': 'read a password for basic authentication from standard input, and print no token',
  ...QUOTA_OPTIONS,
} as const

type AddFlags = Flags<typeof ADD_OPTIONS> & { readonly scope: Scope }

export const USERS: Command = {
  description: 'Manage the users of the HTTP API, and their quotas',
  commands: {
    ls: { description: 'List the users, with their usage and quota', examples: ['pinset users ls'], run: listUsers },
    me: { description: 'Show your own scope, usage and quota', examples: ['pinset users me'], run: showMe },
    add: {
      summary: 'Add a user, and print a token',
      description: 'Add a user, and print a token. With this token, the user can use the HTTP API of every peer.',
      arguments: { '<name>': 'a name for the user or program' },
      options: ADD_OPTIONS,
      examples: [
        'pinset users add alice --max-bytes 10GB',
        'pinset users add backup --scope read',
        'pinset users add ci --scope add --owner alice --expire-in 90d',
      ],
      onClosedOutput: 'fail',
      run: addUser,
    },
    set: {
      summary: 'Change the quota of a user',
      description:
        'Change the quota of a user. All users with the same owner share it. A smaller quota removes no pins.',
      arguments: { '<name>': 'name of the user' },
      options: QUOTA_OPTIONS,
      examples: ['pinset users set alice --max-bytes 50GB --max-pins none'],
      run: setQuota,
    },
    rm: {
      summary: 'Remove a user',
      description: 'Remove a user. The token of this user stops working at once. The pins stay.',
      arguments: { '<name>': 'name of the user' },
      examples: ['pinset users rm ci'],
      run: removeUser,
    },
  },
}

async function listUsers(context: Context): Promise<void> {
  const users = context.client.users()
  if (context.json) return await context.printAll(users, USER.write)

  const none = 'there are no users; add one with `pinset users add NAME`'
  await context.printTable(COLUMNS, await Array.fromAsync(users), none)
}

async function showMe(context: Context): Promise<void> {
  const me = await context.client.me()
  await context.print(
    ME.write(me),
    visible(`${me.name} may ${rightsText(me, me.seesAllOwners)}. ${ownerUsageText(me)}`),
  )
}

async function addUser(context: Context, name: string, flags: AddFlags): Promise<void> {
  const { scope, owner, expireIn } = flags
  const password = flags.passwordStdin === true ? await passwordFrom(context.io) : undefined
  if (password === undefined) restrictOutput(context)

  const expireAtMs = expireIn === undefined ? null : Date.now() + expireIn
  const user = { name, scope, owner, password, expireAtMs, ...quotaOf(flags) }
  const added = await context.client.addUser({ ...user, visibility: flags.public === true ? 'public' : undefined })

  try {
    await context.print(ADDED_USER.write(added), password === undefined ? added.token : visible(`added ${name}`))
    await context.flush()
  } catch (error) {
    context.note(`${name} was added; for a new token, see \`pinset users --help\``)
    throw error
  }
  if (context.json) return

  const how =
    password === undefined
      ? 'Keep the token now, because it is not shown again. On another machine, if the setting api.listen lets it in: `export PINSET_API=URL PINSET_TOKEN=TOKEN`'
      : 'Clients log in with this name and the password.'
  const until = expireAtMs === null ? '' : ` until ${dateText(expireAtMs)}`
  context.note(`${name} may ${rightsText(added.user)}${until}. ${how}`)

  // A removed user of the same name may have left pins.
  const usage = await tryFindUser(context, name)
  if (usage === undefined || usage.owner === ADMIN_OWNER) return
  if (usage.pins > 0 || usage.maxPins !== null || usage.maxBytes !== null) context.note(ownerUsageText(usage))
  if (usage.pins === 0) await noteRemovedPins(context, usage.owner)
}

async function noteRemovedPins(context: Context, owner: string): Promise<void> {
  for await (const _ of context.client.removed({ owner })) {
    return context.note(
      `warning: the removed pins of an earlier ${owner} belong to this user; \`pinset undelete\` lists them`,
    )
  }
}

async function setQuota(context: Context, name: string, flags: QuotaFlags): Promise<void> {
  if (flags.maxBytes === undefined && flags.maxPins === undefined) {
    throw new CommandError(`say what to change, for example: \`pinset users set ${quoted(name)} --max-bytes 10GB\``)
  }

  const user = await context.client.setQuota(name, quotaOf(flags))
  await context.print(USER.write(user), visible(ownerUsageText(user)))
  if (user.pins > (user.maxPins ?? Infinity) || user.bytes > (user.maxBytes ?? Infinity)) {
    context.note('This is more than the quota. The pins stay, but new ones are refused.')
  }
}

async function removeUser(context: Context, name: string): Promise<void> {
  const { client } = context
  const user = await tryFindUser(context, name)
  const others = []
  if (user?.owner === name) {
    for await (const other of client.users()) {
      if (other.owner === name && other.name !== name) others.push(other.name)
    }
  }

  await client.rmUser(name)
  await context.print({ removed: name }, visible(`removed ${name}`))

  if (user?.owner === name && user.pins > 0) {
    const list = `pinset ls --owner ${quoted(name)}`
    context.note(`The pins of ${name} stay, and a new user with this name gets them. \`${list}\` lists them.`)
  }
  if (others.length > 0) {
    context.note(
      `These users still have access to the pins of ${name}: ${someOf(others).join(', ')}. \`pinset users ls\` shows them.`,
    )
  }
}

/** Only for notes, so a failure does not matter. */
async function tryFindUser({ client, signal }: Context, name: string): Promise<UserWithUsage | undefined> {
  try {
    for await (const user of client.users({ name })) return user
  } catch {
    signal.throwIfAborted()
  }
  return undefined
}

function limit(parse: (text: string) => number, sample: string): (text: string) => number | typeof NO_LIMIT {
  return (text) => {
    if (text === NO_LIMIT) return text
    if (Number.isSafeInteger(parse(text))) return parse(text)
    throw new InvalidArgumentError(`Write it like ${sample}, or write ${NO_LIMIT}.`)
  }
}

function parseCount(text: string): number {
  return /^\d+$/u.test(text) ? Number(text) : Number.NaN
}

function quotaOf({ maxBytes, maxPins }: QuotaFlags): QuotaChange {
  return { maxBytes: maxBytes === NO_LIMIT ? null : maxBytes, maxPins: maxPins === NO_LIMIT ? null : maxPins }
}

function rightsText(
  { name, scope, owner }: Pick<UserWithUsage, 'name' | 'scope' | 'owner'>,
  seesAllOwners = false,
): string {
  const whose =
    owner === name ? 'their own pins' : `the pins of ${owner === ADMIN_OWNER ? 'the administrators' : owner}`
  return {
    read: 'see everything',
    add: `add and list ${whose}`,
    pin: `see, add and remove ${seesAllOwners ? 'all pins' : whose}`,
    admin: 'do everything',
  }[scope]
}

function ownerUsageText(usage: OwnerUsage): string {
  return `${usage.owner === ADMIN_OWNER ? 'The administrators use' : `${usage.owner} uses`} ${usageText(usage)}.`
}

function shareText(used: number, max: number | null, toText: (amount: number) => string): string {
  return max === null ? toText(used) : `${toText(used)} of ${toText(max)}`
}

function expiryText(expireAtMs: number | null): string {
  if (expireAtMs === null) return 'never'
  return expireAtMs <= Date.now() ? `expired ${dateText(expireAtMs)}` : dateText(expireAtMs)
}
