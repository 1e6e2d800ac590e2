/**
 * Compares responses with the OpenAPI document that the API serves. The validator is Ajv, which knows nothing of zod.
 */
import formats from 'ajv-formats'
import { Ajv2020 } from 'ajv/dist/2020.js'

interface Documented {
  readonly $ref?: string
  readonly content?: Readonly<Record<string, { readonly schema?: object }>>
}

interface Document {
  readonly paths: Record<string, Record<string, { operationId: string; responses: Record<string, Documented> }>>
  readonly components: { readonly schemas: object; readonly responses: Readonly<Record<string, Documented>> }
}

export interface SeenResponse {
  readonly status: number
  readonly type: string | null | undefined
  readonly text: string
}

/**
 * @returns a function that lists the differences between a response and the document. A field that the document does
 *   not name is one.
 */
export function responseValidator(openApiText: string): (operationId: string, response: SeenResponse) => string[] {
  const { paths, components } = JSON.parse(
    openApiText.replaceAll('#/components/schemas/', 'all#/$defs/'),
    (_name, value: unknown) =>
      typeof value === 'object' && value !== null && 'properties' in value
        ? { ...value, additionalProperties: false }
        : value,
  ) as Document
  const ajv = new Ajv2020({ allErrors: true, allowUnionTypes: true }).addSchema({ $defs: components.schemas }, 'all')
  formats.default(ajv)
  const operations = Object.values(paths).flatMap((methods) => Object.values(methods))

  return (operationId, { status, type: header, text }) => {
    const { responses = {} } = operations.find((each) => each.operationId === operationId) ?? {}
    const found = responses[status < 400 ? status : 'default']
    if (found === undefined) return [`the status ${status} is not documented`]
    const { content } = components.responses[found.$ref?.split('/').at(-1) ?? ''] ?? found
    if (content === undefined) return text === '' ? [] : ['the body is not documented']
    const [type = ''] = (header ?? '').split(';')
    const media = content[type] ?? content['*/*']
    if (media === undefined) return [`the type ${type} is not documented`]
    if (media.schema === undefined) return []
    const validate = ajv.compile(media.schema)
    const documents = [...text.matchAll(type === 'text/event-stream' ? /^data: (.+)\n/gmu : /^(.+)$/gmu)]
    return documents.flatMap(([, json = '']) =>
      validate(JSON.parse(json)) ? [] : [`${JSON.stringify(validate.errors)} in ${json}`],
    )
  }
}
