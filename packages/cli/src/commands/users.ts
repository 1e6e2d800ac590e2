/** `pinset users`: who may use the HTTP API from other machines, and how much they may store. */
import { ADDED_USER, ME, USER } from '@pinset/endpoints'
import { type OwnerUsage, type QuotaChange, type Scope, SCOPES, type UserWithUsage } from '@pinset/interface'
import { bytesText, numberText, ownerToName, parseBytes, usageText } from '@pinset/model'
import { Command, InvalidArgumentError, Option } from 'commander'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { example, expireInOption } from '../options/arguments.ts'
import { someOf } from '../options/names.ts'
import { passwordFrom } from '../options/secrets.ts'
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
]

const NO_LIMIT = 'none'

interface QuotaFlags {
  readonly maxBytes?: number | typeof NO_LIMIT
  readonly maxPins?: number | typeof NO_LIMIT
}

interface AddFlags extends QuotaFlags {
  readonly scope: Scope
  readonly owner?: string
  readonly expireIn?: number
  readonly passwordStdin?: boolean
}

export function usersCommand(context: Context): Command {
  const list = new Command('ls')
    .description('List the users, with their usage and quota')
    .action(() => listUsers(context))
  const me = new Command('me').description('Show your own scope, usage and quota').action(() => showMe(context))
  const add = new Command('add')
    .description('Add a user, and print a token. With this token, the user can use the HTTP API of every peer.')
    .summary('Add a user, and print a token')
    .argument('<name>', 'a name for the user or program')
    .addOption(
      new Option(
        '--scope <scope>',
        'read: see everything; add: only add; pin: manage their own pins; admin: everything',
      )
        .choices(SCOPES)
        .default('pin'),
    )
    .option('--owner <name>', 'share the pins and the quota of another user; local: of the administrators')
    .addOption(expireInOption('refuse the token'))
    .option('--password-stdin', 'read a password for basic authentication from standard input, and print no token')
    .action((name: string, flags: AddFlags) => addUser(context, name, flags))
  const set = new Command('set')
    .description('Change the quota of a user. All users with the same owner share it. A smaller quota removes no pins.')
    .summary('Change the quota of a user')
    .argument('<name>', 'name of the user')
    .action((name: string, flags: QuotaFlags) => setQuota(context, name, flags))
  for (const command of [add, set]) {
    command
      .option('--max-bytes <size>', `the quota for content, such as 10GB, or ${NO_LIMIT}`, limit(parseBytes, '10GB'))
      .option('--max-pins <count>', `the quota for pins and their versions, or ${NO_LIMIT}`, limit(parseCount, '1000'))
  }
  const remove = new Command('rm')
    .description('Remove a user. The token of this user stops working at once. The pins stay.')
    .summary('Remove a user')
    .argument('<name>', 'name of the user')
    .action((name: string) => removeUser(context, name))
  return new Command('users')
    .description('Manage the users of the HTTP API, and their quotas')
    .addCommand(example(list, 'pinset users ls'))
    .addCommand(example(me, 'pinset users me'))
    .addCommand(
      example(
        add,
        'pinset users add alice --max-bytes 10GB',
        'pinset users add backup --scope read',
        'pinset users add ci --scope add --owner alice --expire-in 90d',
      ),
    )
    .addCommand(example(set, 'pinset users set alice --max-bytes 50GB --max-pins none'))
    .addCommand(example(remove, 'pinset users rm ci'))
}

async function listUsers(context: Context): Promise<void> {
  const { client, signal } = context
  const users = client.users({ signal })
  if (context.json) return await context.printAll(users, USER.write)
  const none = 'there are no users; add one with `pinset users add NAME`'
  await context.printTable(COLUMNS, await Array.fromAsync(users), none)
}

async function showMe(context: Context): Promise<void> {
  const me = await context.client.me({ signal: context.signal })
  await context.print(ME.write(me), visible(`${me.name} may ${rightsText(me)}. ${ownerUsageText(me)}`))
}

async function addUser(context: Context, name: string, flags: AddFlags): Promise<void> {
  const { scope, owner, expireIn } = flags
  const password = flags.passwordStdin === true ? await passwordFrom(context.io) : undefined
  const { client, signal } = context
  const expireAtMs = expireIn === undefined ? null : Date.now() + expireIn
  const added = await client.addUser({ name, scope, owner, password, expireAtMs, ...quotaOf(flags) }, { signal })
  try {
    await context.print(ADDED_USER.write(added), password === undefined ? added.token : visible(`added ${name}`))
    await context.flush()
  } catch (error) {
    context.note(`${name} was added; for a new token, run \`pinset users rm ${name}\`, and add the user again`)
    throw error
  }
  if (context.json) return
  const how =
    password === undefined
      ? 'Keep the token now, because it is not shown again. On another machine: `export PINSET_API=URL PINSET_TOKEN=TOKEN`'
      : 'Clients log in with this name and the password.'
  context.note(
    visible(
      `${name} may ${rightsText(added.user)}${expireAtMs === null ? '' : ` until ${dateText(expireAtMs)}`}. ${how}`,
    ),
  )
  // A removed user of the same name may have left pins.
  const usage = await tryFindUser(context, name)
  if (
    usage !== undefined &&
    usage.owner !== '' &&
    (usage.pins > 0 || usage.maxPins !== null || usage.maxBytes !== null)
  )
    context.note(visible(ownerUsageText(usage)))
}

async function setQuota(context: Context, name: string, flags: QuotaFlags): Promise<void> {
  if (flags.maxBytes === undefined && flags.maxPins === undefined)
    throw new CommandError(`say what to change, for example: \`pinset users set ${quoted(name)} --max-bytes 10GB\``)
  const user = await context.client.setQuota(name, quotaOf(flags), { signal: context.signal })
  await context.print(USER.write(user), visible(ownerUsageText(user)))
  if (user.pins > (user.maxPins ?? Infinity) || user.bytes > (user.maxBytes ?? Infinity))
    context.note('This is more than the quota. The pins stay, but new ones are refused.')
}

async function removeUser(context: Context, name: string): Promise<void> {
  const { client, signal } = context
  const user = await tryFindUser(context, name)
  const others = []
  if (user?.owner === name)
    for await (const other of client.users({ signal }))
      if (other.owner === name && other.name !== name) others.push(other.name)
  await client.rmUser(name, { signal })
  await context.print({ removed: name }, visible(`removed ${name}`))
  if (user?.owner === name && user.pins > 0) {
    const list = `pinset ls --owner ${quoted(name)}`
    context.note(visible(`The pins of ${name} stay, and a new user with this name gets them. \`${list}\` lists them.`))
  }
  if (others.length > 0)
    context.note(
      visible(
        `These users still have access to the pins of ${name}: ${someOf(others).join(', ')}. Remove them with \`pinset users rm NAME\`.`,
      ),
    )
}

/** Only for notes, so a failure does not matter. */
async function tryFindUser({ client, signal }: Context, name: string): Promise<UserWithUsage | undefined> {
  try {
    for await (const user of client.users({ name, signal })) return user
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

function rightsText({ name, scope, owner }: Pick<UserWithUsage, 'name' | 'scope' | 'owner'>): string {
  const whose = owner === name ? 'their own pins' : `the pins of ${owner || 'the administrators'}`
  return {
    read: 'see everything',
    add: `add and list ${whose}`,
    pin: `see, add and remove ${whose}`,
    admin: 'do everything',
  }[scope]
}

function ownerUsageText(usage: OwnerUsage): string {
  return `${usage.owner === '' ? 'The administrators use' : `${usage.owner} uses`} ${usageText(usage)}.`
}

function shareText(used: number, max: number | null, toText: (amount: number) => string): string {
  return max === null ? toText(used) : `${toText(used)} of ${toText(max)}`
}

function expiryText(expireAtMs: number | null): string {
  if (expireAtMs === null) return 'never'
  return expireAtMs <= Date.now() ? `expired ${dateText(expireAtMs)}` : dateText(expireAtMs)
}
