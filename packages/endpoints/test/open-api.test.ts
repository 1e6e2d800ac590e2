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
