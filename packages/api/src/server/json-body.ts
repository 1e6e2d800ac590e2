/** Reads the JSON body of a request. An unknown field is refused, because it may be a misspelt limit. */
import { bodySchema, type Json, type RouteDefinition } from '@pinset/endpoints'
import { InvalidRequestError, messageOf } from '@pinset/interface'

const knownFields = new WeakMap<Json<unknown>, readonly string[]>()

/** @throws {InvalidRequestError} when the text is neither empty nor JSON. */
export function parseJson(text: string, route: RouteDefinition | undefined): unknown {
  try {
    return text === '' ? undefined : JSON.parse(text)
  } catch {
    throw new InvalidRequestError(
      route?.body === null ? 'this endpoint takes no body; put its options into the URL' : 'the body is not JSON',
    )
  }
}

/**
 * Returns the value of the body, or null if the route declares no JSON body.
 *
 * @throws {InvalidRequestError} when the JSON does not fit the declaration.
 */
export function readBody({ method, path, body }: RouteDefinition, json: unknown): unknown {
  if (body === 'upload') return null

  const value = body === null ? null : readValue(body, json)
  const known = body === null ? [] : listFields(body)
  const unknown = Object.keys(json ?? {}).find((name) => !known.includes(name))
  if (unknown === undefined) return value

  const expected = known.join(', ') || 'its options in the URL'
  throw new InvalidRequestError(
    `there is no field ${JSON.stringify(unknown.slice(0, 80))}; ${method} ${path} takes ${expected}`,
  )
}

function readValue(format: Json<unknown>, json: unknown): unknown {
  try {
    return format.read(json ?? undefined)
  } catch (error) {
    throw new InvalidRequestError(`the body is wrong: ${messageOf(error)}`, { cause: error })
  }
}

function listFields(format: Json<unknown>): readonly string[] {
  let fields = knownFields.get(format)
  if (fields === undefined) {
    const schema = bodySchema(format)
    const component = schema.$defs?.[schema.$ref?.split('/').at(-1) ?? '']
    fields = Object.keys((component ?? schema).properties ?? {})
    knownFields.set(format, fields)
  }
  return fields
}
