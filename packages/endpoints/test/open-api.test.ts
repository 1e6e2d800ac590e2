import { Validator } from '@seriousme/openapi-schema-validator'
import { describe, expect, it } from 'vitest'

import { openApi, REST } from '../src/index.ts'

describe('open-api.ts', () => {
  it('describes every endpoint in valid OpenAPI 3.1', async () => {
    const description = openApi(REST, { title: 'Pinset', version: '1.0.0' })
    const paths = description['paths'] as Record<string, object>

    expect(await new Validator().validate(description)).toEqual({ valid: true })
    expect(Object.values(paths).flatMap(Object.keys)).toHaveLength(Object.keys(REST).length)
  })

  it.each([
    ['/allocations/{cid}', 'get', 'bafkqaaa QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN'],
    ['/peers/{peer}', 'delete', '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'],
  ])('has a pattern for the id in %s', (path, method, ids) => {
    const { paths } = openApi(REST, { title: 'Pinset', version: '1.0.0' })
    type Paths = Record<string, Record<string, { parameters: { schema: { pattern: string } }[] }>>
    const pattern = new RegExp((paths as Paths)[path]?.[method]?.parameters[0]?.schema.pattern ?? '', 'u')

    for (const id of ids.split(' ')) expect(id).toMatch(pattern)
    for (const text of ['', 'photos', 'Qm', 'bafkqaaa/a']) expect(text).not.toMatch(pattern)
  })

  it('tells generators how to upload, and what the options mean', () => {
    const { paths } = openApi(REST, { title: 'Pinset', version: '1.0.0' })
    const at = (path: string, ...keys: string[]): string[] => [path, 'post', ...keys]

    expect(paths).toHaveProperty(
      at('/add', 'requestBody', 'content', 'multipart/form-data', 'schema', 'properties', 'file'),
    )
    expect(paths).toHaveProperty(at('/pins', 'requestBody', 'content', 'application/octet-stream', 'schema'))
    expect(paths).toHaveProperty([
      '/ipfs/{path}',
      'get',
      'responses',
      '200',
      'content',
      'application/octet-stream',
      'schema',
    ])
    expect(paths).toHaveProperty(at('/users', 'requestBody', 'required'), true)
    expect(paths).toHaveProperty(
      at('/pins/{cid}', 'parameters'),
      expect.arrayContaining([expect.objectContaining({ name: 'name', description: 'A name for people' })]),
    )
  })
})
