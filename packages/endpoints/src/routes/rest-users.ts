/** The endpoints for users, their tokens and their quotas. */
import {
  type AddedUser,
  type CurrentUser,
  type NewUser,
  type QuotaChange,
  SCOPES,
  type UserWithUsage,
} from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, json, lines, post, remove } from '../declare.ts'
import { integer, text, time, unixTime } from '../fields.ts'
import { convert, format, type Json, message, renamed } from '../format.ts'
import { about, TEXT } from '../parameter.ts'
import { ZERO_TIME } from '../values.ts'

const scope = z.enum(SCOPES)
/** Null: no limit. */
const limit = z.nullable(integer)
const visibility = z.optional(z.enum(['private', 'public']))
const IDENTITY = { name: text, scope, owner: text, visibility }
const TIMES = { created: ['createdMs', unixTime], expire_at: ['expireAtMs', time] } as const
const USAGE = { pins: integer, bytes: integer, unknown_sizes: integer, max_pins: limit, max_bytes: limit }
const LIMITS = { max_pins: z.optional(limit), max_bytes: z.optional(limit) }

/** A user without the token, with the usage and the quota of the user's owner. */
export const USER = format<UserWithUsage>(renamed({ ...IDENTITY, ...TIMES, ...USAGE }), 'User')
/** A user with the token. */
export const ADDED_USER = format<AddedUser>(
  convert(
    renamed({ ...IDENTITY, ...TIMES, token: text, revision: integer }),
    ({ token, revision, ...user }) => ({ user, token, revision }),
    ({ user, ...rest }) => ({ ...user, ...rest }),
  ),
  'AddedUser',
)
/** The user who makes the request. */
export const ME = format<CurrentUser>(
  renamed({ ...IDENTITY, ...USAGE, sees_all_owners: z.prefault(z.boolean(), false) }),
)
const QUOTA = format<QuotaChange>(renamed(LIMITS), 'Quota')
const NEW_USER: Json<NewUser> = message('NewUser', {
  name: text,
  scope,
  owner: z.optional(text),
  visibility,
  password: z.optional(text),
  expire_at: ['expireAtMs', z.prefault(time, ZERO_TIME)],
  ...LIMITS,
})

/** The endpoints for users, their tokens and their quotas. */
export const USERS = {
  users: get('/users', {
    summary: 'Everybody who has a token, with the usage and the quota of their owners',
    scope: 'admin',
    catchesUp: true,
    query: { name: about('Only the user with this name', TEXT) },
    response: lines(USER),
  }),
  addUser: post('/users', {
    summary: 'Add a user. Only this response contains the token',
    scope: 'admin',
    body: NEW_USER,
    response: json(ADDED_USER),
  }),
  me: get('/users/me', {
    summary: 'Who you are, what you may do, and how much of your quota you use',
    scope: 'list',
    response: json(ME),
  }),
  setQuota: post('/users/:name/quota', {
    summary: "Change the quota of a user's owner. A missing limit stays, and null removes a limit",
    scope: 'admin',
    body: QUOTA,
    response: json(USER),
  }),
  rmUser: remove('/users/:name', {
    summary: 'Remove a user and its token. The pins stay',
    scope: 'admin',
    response: EMPTY,
  }),
  token: post('/token', {
    summary: 'The token of the caller, for clients that begin with basic authentication',
    scope: 'list',
    response: json(format(z.object({ token: text }))),
  }),
}
