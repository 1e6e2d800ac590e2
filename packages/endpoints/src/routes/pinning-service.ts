/**
 * The endpoints of the IPFS Pinning Service API 1.0.0 (https://ipfs.github.io/pinning-services-api-spec). `ipfs pin
 * remote` uses them.
 */
import { InvalidRequestError } from '@pinset/interface'
import * as z from 'zod/mini'

import { EMPTY, get, json, post, remove } from '../declare.ts'
import { cid, integer, text, textRecord, texts, TIME_DOCS } from '../fields.ts'
import { format, type Infer, omitEmpty } from '../format.ts'
import { CID_TEXT, number, parsedText, TEXT, values, word } from '../parameter.ts'

/** What a user wants to be pinned. */
export type WantedPin = Infer<typeof WANTED_PIN>
const WANTED_PIN = format(
  z.object({
    cid,
    name: omitEmpty(text, ''),
    /** Addresses of IPFS nodes that have the content. */
    origins: omitEmpty(texts, []),
    meta: omitEmpty(textRecord, {}),
  }),
)

const REQUEST_STATUSES = ['queued', 'pinning', 'pinned', 'failed'] as const
/** The status of a request in the IPFS Pinning Service API. */
export type RequestStatus = (typeof REQUEST_STATUSES)[number]

/** A request and its status: `PinStatus` in the specification. */
export type RequestResult = Infer<typeof RESULT>
const RESULT = format(
  z.object({
    requestid: text,
    status: z.enum(REQUEST_STATUSES),
    /** A time with milliseconds. No two requests of an owner have the same. */
    created: text,
    pin: WANTED_PIN.schema,
    /** Addresses of the IPFS nodes that will hold the pin. The client connects to them to send its content. */
    delegates: texts,
    info: textRecord,
  }),
)

/**
 * One page of requests: `PinResults` in the specification. `count` is the number of all requests that fit the query.
 */
const PAGE = format(z.object({ count: integer, results: z.array(RESULT.schema) }))

const RFC3339 = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,3})(\d*))?(Z|[+-]\d\d:\d\d)$/u

/** Unix milliseconds. A time between two whole milliseconds ends with .5. */
const MILLISECONDS = parsedText(
  TIME_DOCS,
  (given) => {
    // A client that does not escape "+" in the URL sends a space.
    const [, seconds = '', milliseconds = '', rest = '', zone = ''] = RFC3339.exec(given.replace(' ', '+')) ?? []
    const timeMs = Date.parse(`${seconds}${zone}`)
    if (Number.isNaN(timeMs)) {
      throw new InvalidRequestError(`${JSON.stringify(given.slice(0, 80))} is not a time such as 2030-01-31T12:00:00Z`)
    }

    const fraction = /[1-9]/u.test(rest) ? 0.5 : 0
    return Math.max(0, timeMs + Number(milliseconds.padEnd(3, '0')) + fraction)
  },
  (timeMs) => new Date(timeMs).toISOString(),
)

/** A JSON object with texts. */
const META = parsedText(
  { examples: ['{"app":"photos"}'] },
  (given) => {
    try {
      return z.parse(textRecord, JSON.parse(given) ?? {})
    } catch (error) {
      throw new InvalidRequestError('it takes a JSON object whose values are texts', { cause: error })
    }
  },
  JSON.stringify,
)

/** The endpoints of the IPFS Pinning Service API. */
export const PINNING_SERVICE = {
  requests: get('/pins', {
    summary: 'Requests of the user, the newest first',
    scope: 'list',
    catchesUp: true,
    query: {
      cid: values(CID_TEXT, 10),
      name: TEXT,
      match: word(['exact', 'iexact', 'partial', 'ipartial']),
      status: values(word(REQUEST_STATUSES)),
      before: MILLISECONDS,
      after: MILLISECONDS,
      limit: number(1, 1000),
      meta: META,
    },
    response: json(PAGE),
  }),
  addRequest: post('/pins', { summary: 'Pin a CID', scope: 'add', body: WANTED_PIN, response: json(RESULT) }),
  request: get('/pins/:id', { summary: 'One request', scope: 'list', response: json(RESULT) }),
  replaceRequest: post('/pins/:id', {
    summary: 'Pin another CID instead',
    scope: 'pin',
    body: WANTED_PIN,
    response: json(RESULT),
  }),
  removeRequest: remove('/pins/:id', { summary: 'Delete a request', scope: 'pin', response: EMPTY }),
}
