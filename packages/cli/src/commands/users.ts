/** `pinset users`: who may use the HTTP API from other machines. */
import { ADDED_USER, USER } from '@pinset/endpoints'
import { type Scope, SCOPES, type User } from '@pinset/interface'
import { Command, Option } from 'commander'

import type { Context } from '../context.ts'
import { example, expireInOption } from '../options/arguments.ts'
import { dateText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const COLUMNS: readonly Column[] = [
  { title: 'NAME', least: 12 },
  { title: 'SCOPE', least: 5 },
  { title: 'EXPIRES', least: 20 },
  { title: 'ADDED', least: 20 },
]

const MAY: Readonly<Record<Scope, string>> = {
  read: 'see everything',
  add: 'add files and pins, and list them',
  pin: 'see everything, pin, unpin and add files',
  admin: 'do everything',
}

interface AddFlags {
  readonly scope: Scope
  readonly owner?: string
  readonly expireIn?: number
}

export function usersCommand(context: Context): Command {
  const list = new Command('ls').description('List the users').action(() => listUsers(context))
  const add = new Command('add')
    .description('Add a user, and print a token. With this token, the user can use the HTTP API of every peer.')
    .argument('<name>', 'a name for the user or program')
    .addOption(
      new Option(
        '--scope <scope>',
        'read: only look; add: only add; pin: also pin, unpin and add files; admin: everything',
      )
        .choices(SCOPES)
        .default('pin'),
    )
    .option('--owner <name>', 'the pins of this user belong to another owner; local: the administrators')
    .addOption(expireInOption('refuse the token'))
    .action((name: string, flags: AddFlags) => addUser(context, name, flags))
  const remove = new Command('rm')
    .description('Remove a user. The token of this user stops working at once.')
    .argument('<name>', 'name of the user')
    .action((name: string) => removeUser(context, name))
  return new Command('users')
    .description('List, add and remove the users of the HTTP API')
    .addCommand(example(list, 'pinset users ls'))
    .addCommand(example(add, 'pinset users add backup --scope read', 'pinset users add ci --expire-in 90d'))
    .addCommand(example(remove, 'pinset users rm ci'))
}

async function listUsers(context: Context): Promise<void> {
  const client = await context.client()
  const users = client.users({ signal: context.signal })
  if (context.json) {
    await context.printAll(users, USER.write, ({ name }) => name)
    return
  }
  const rows: string[][] = []
  for await (const { name, scope, expireAtMs, createdMs } of users)
    rows.push([name, scope, expiryText(expireAtMs), dateText(createdMs)])
  if (rows.length === 0) context.note('there are no users; add one with `pinset users add NAME`')
  else await context.printTable(COLUMNS, rows)
}

async function addUser(context: Context, name: string, { scope, owner, expireIn }: AddFlags): Promise<void> {
  const client = await context.client()
  const expireAtMs = expireIn === undefined ? null : Date.now() + expireIn
  const added = await client.addUser({ name, scope, owner, expireAtMs }, { signal: context.signal })
  await context.print(added, ADDED_USER.write, ({ token }) => token)
  if (context.json) return
  context.note(
    `${name} may ${MAY[scope]}${expireAtMs === null ? '' : ` until ${dateText(expireAtMs)}`}. Keep the token now, because it is not shown again. ` +
      `On another machine: \`export PINSET_API=URL PINSET_TOKEN=TOKEN\``,
  )
}

async function removeUser(context: Context, name: string): Promise<void> {
  const client = await context.client()
  await client.rmUser(name, { signal: context.signal })
  await context.print(
    name,
    (removed: User['name']) => ({ removed }),
    (removed) => visible(`removed ${removed}`),
  )
}

function expiryText(expireAtMs: number | null): string {
  if (expireAtMs === null) return 'never'
  return expireAtMs <= Date.now() ? `expired ${dateText(expireAtMs)}` : dateText(expireAtMs)
}
