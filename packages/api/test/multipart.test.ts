import { Dicer } from '@fastify/busboy'
import { freeAfterUse } from '@pinset/resources'
import * as fc from 'fast-check'
import { Readable } from 'node:stream'
import { describe, expect, it, onTestFinished } from 'vitest'

import { readWhole } from '../src/upload/body-chunks.ts'
import { boundaryOf, multipartParts } from '../src/upload/multipart.ts'

const BOUNDARY = 'b0undary'

interface Read {
  readonly headers: Record<string, string>
  readonly body: string
}

async function parse(chunks: readonly Uint8Array[], maxParts = 1000): Promise<Read[]> {
  const source = async function* (): AsyncGenerator<Uint8Array> {
    yield* chunks
  }
  const parts: Read[] = []
  for await (const part of multipartParts(source(), BOUNDARY, { maxParts })) {
    const body: Uint8Array[] = []
    for await (const chunk of part.body) body.push(Uint8Array.from(chunk))
    parts.push({ headers: Object.fromEntries(part.headers), body: Buffer.concat(body).toString('latin1') })
  }
  return parts
}

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
const written = (bodies: readonly string[]): string =>
  `${bodies.map((body) => `--${BOUNDARY}\r\nX-A: 1\r\n\r\n${body}\r\n`).join('')}--${BOUNDARY}--\r\n`

function cut(data: Buffer, cuts: readonly number[]): Buffer[] {
  const at = [0, ...cuts.map((cut) => cut % (data.length + 1)), data.length].sort((a, b) => a - b)
  return at.slice(1).map((end, index) => data.subarray(at[index], end))
}

describe('multipart.ts', () => {
  it('multipartParts() reads the written parts in chunks of any size, even if a body looks like a boundary', async () => {
    const body = fc
      .array(fc.constantFrom('\r', '\n', '\r\n', '-', '--', `--${BOUNDARY.slice(0, 5)}`, '\r\n--', 'x', '\0'), {
        maxLength: 20,
      })
      .map((pieces) => pieces.join(''))
    await fc.assert(
      fc.property(fc.array(body, { maxLength: 5 }), fc.array(fc.nat(2000), { maxLength: 12 }), async (bodies, cuts) => {
        const parts = await parse(cut(bytes(written(bodies)), cuts))

        expect(parts).toEqual(bodies.map((text) => ({ headers: { 'x-a': '1' }, body: text })))
      }),
      { numRuns: 1000 },
    )
  })

  it('multipartParts() refuses every incomplete upload', async () => {
    const whole = written(['first', 'second'])
    for (let length = 0; length < whole.length - 4; length += 1) {
      await expect(parse([bytes(whole.slice(0, length))])).rejects.toThrow(/ended before|malformed/)
    }
  })

  it.each(['', '\r\n', ' \r\n', '\r\nan epilogue\r\n'])(
    'multipartParts() accepts %j after the closing boundary',
    async (end) => {
      const upload = bytes(`${written(['first']).trimEnd()}${end}`)

      for (let at = 0; at < upload.length; at += 1) {
        expect(await parse(cut(upload, [at]))).toEqual([{ headers: { 'x-a': '1' }, body: 'first' }])
      }
    },
  )

  it('multipartParts() yields only bytes of the upload, also if it is incomplete', async () => {
    const source = Readable.from([bytes(`--${BOUNDARY}\r\nX-A: 1\r\n\r\nhalf`)])
    const read: string[] = []
    const readAll = async (): Promise<void> => {
      for await (const { body } of multipartParts(source, BOUNDARY, { maxParts: 1 })) {
        for await (const chunk of body) read.push(Buffer.from(chunk).toString())
      }
    }

    await expect(readAll()).rejects.toThrow('ended before')
    expect(read).toEqual(['half'])
  })

  it('multipartParts() limits the line of a boundary', async () => {
    const texts = [`--${BOUNDARY}\r\nX-A: 1\r\n\r\nbody\r\n--${BOUNDARY}--`, ' '.repeat(2000), '\r\n']

    await expect(parse(texts.map(bytes))).rejects.toThrow('the line of a boundary is too long')
  })

  it('multipartParts() refuses random bytes without any other error', async () => {
    await fc.assert(
      fc.property(
        fc.string({
          unit: fc.constantFrom('\r', '\n', '\r\n', '-', ':', 'x', BOUNDARY, `\r\n--${BOUNDARY}`),
          maxLength: 200,
        }),
        async (text) => {
          const failure = await parse([bytes(`--${BOUNDARY}\r\n${text}`)]).then(
            () => 'none',
            (error: unknown) => (error as Error).name,
          )

          expect(failure).toMatch(/^(?:none|InvalidRequestError)$/)
        },
      ),
      { numRuns: 2000 },
    )
  })

  it('multipartParts() skips what a reader leaves of a body', async () => {
    const source = async function* (): AsyncGenerator<Uint8Array> {
      for (const byte of bytes(written(['first', 'second', 'third']))) yield Uint8Array.of(byte)
    }
    const read: string[] = []
    for await (const { body } of multipartParts(source(), BOUNDARY, { maxParts: 3 })) {
      if (read.length === 1) {
        read.push('nothing')
      } else {
        for await (const chunk of body) {
          read.push(Buffer.from(chunk).toString())
          break
        }
      }
    }

    expect(read).toEqual(['f', 'nothing', 't'])
  })

  it('multipartParts() refuses too many parts, long headers and an endless preamble', async () => {
    await expect(parse([bytes(written(['a', 'b', 'c']))], 2)).rejects.toThrow(/more than 2 parts/)
    await expect(parse([bytes(`--${BOUNDARY}\r\nX: ${'x'.repeat(17_000)}`)])).rejects.toThrow(/too long/)
    const headers = Array.from({ length: 40 }, (_, index) => `X-${index}: y\r\n`).join('')
    await expect(parse([bytes(`--${BOUNDARY}\r\n${headers}\r\nbody`)])).rejects.toThrow(/bad part headers/)
    await expect(parse(Array.from({ length: 100 }, () => bytes('x'.repeat(1000))))).rejects.toThrow(/no boundary/)
  })

  it.each([
    ['the empty line is missing', 'X-A: 1\r\nline one\r\n\r\nrest'],
    ['there are none, and the file begins like an e-mail', '\r\nSubject: hi\r\n\r\nrest'],
    ['the empty line is missing before an indented line', 'X-A: 1\r\n  line one\r\n\r\nrest'],
    ['a line has no colon', 'X-A: 1\r\noops\r\nContent-Type: application/x-directory\r\n\r\n'],
  ])('multipartParts() refuses the headers of a part if %s', async (_, part) => {
    await expect(parse([bytes(`--${BOUNDARY}\r\n${part}\r\n--${BOUNDARY}--`)])).rejects.toThrow(/bad part headers/)
  })

  it.each([0, 1, 2])(
    'multipartParts() refuses an upload whose boundary %i ends with a bare line feed',
    async (index) => {
      const lines = written(['one', 'two']).split(BOUNDARY)
      const damaged = lines.map((line, at) => (at === index + 1 ? line.replace('\r\n', '\n') : line)).join(BOUNDARY)

      await expect(parse([bytes(damaged)])).rejects.toThrow('a boundary must end with CRLF')
    },
  )

  it.each(['x', '-x', '--x', ' x', '\rx'])('multipartParts() refuses a file with a boundary and %j', async (end) => {
    const upload = bytes(written([`before\r\n--${BOUNDARY}${end}`]))

    await expect(parse([upload])).rejects.toThrow('must not appear in a file')
  })

  it.each(['\n', '\r', '\r\n ', '\xef\xbb\xbf'])(
    'multipartParts() refuses %j before the first boundary, and so never skips the first file',
    async (start) => {
      for (const bodies of [['one'], ['one', 'two']]) {
        const upload = bytes(`${start}${written(bodies)}`)

        for (let at = 0; at < upload.length; at += 1) {
          await expect(parse(cut(upload, [at]))).rejects.toThrow('the first boundary must')
        }
      }
    },
  )

  it.each(['\r\n', 'a preamble\n--\r\n'])('multipartParts() skips the preamble %j', async (preamble) => {
    const upload = bytes(`${preamble}${written(['first'])}`)

    for (let at = 0; at < upload.length; at += 1) {
      expect(await parse(cut(upload, [at]))).toEqual([{ headers: { 'x-a': '1' }, body: 'first' }])
    }
  })

  it('multipartParts() reads headers as UTF-8, and yields parts that are not fields of a form', async () => {
    const disposition = 'file; filename="grüße"'
    const upload = `--${BOUNDARY}\r\nContent-Disposition: ${disposition}\r\n\r\nhello\r\n--${BOUNDARY}--`

    expect(await parse([Buffer.from(upload)])).toEqual([
      { headers: { 'content-disposition': disposition }, body: 'hello' },
    ])
  })

  it('multipartParts() ends only with its source, so a request is complete before it succeeds', async () => {
    async function* source(): AsyncGenerator<Uint8Array> {
      yield bytes(written(['first']))
      throw new Error('the connection was reset')
    }

    await expect(Array.fromAsync(multipartParts(source(), BOUNDARY, { maxParts: 1 }))).rejects.toThrow('was reset')
  })

  it('multipartParts() closes its source when its reader stops', async () => {
    let closed = false
    const source = async function* (): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield bytes(`--${BOUNDARY}\r\nX-A: 1\r\n\r\nbody\r\n`)
      } finally {
        closed = true
      }
    }
    const parts = multipartParts(source(), BOUNDARY, { maxParts: 10 })
    await parts.next()
    await parts.return(undefined)

    expect(closed).toBe(true)
  })

  it('boundaryOf() finds the boundary, quoted or not, and refuses other types', () => {
    expect(boundaryOf('multipart/form-data; boundary=abc')).toBe('abc')
    expect(boundaryOf('Multipart/Form-Data; charset=utf-8; boundary="a b"')).toBe('a b')
    for (const type of [undefined, '', 'text/plain', 'multipart/form-data', 'multipart/mixed; boundary=a']) {
      expect(() => boundaryOf(type)).toThrow(/multipart\/form-data/)
    }
  })
})

describe('readWhole', () => {
  it('keeps the pieces of a part whose chunks are freed after use', async () => {
    const head = `--${BOUNDARY}\r\ncontent-type: application/symlink\r\n\r\n`
    const target = 'a'.repeat(10_000) + 'b'.repeat(10_000)
    async function* source(): AsyncGenerator<Uint8Array> {
      for (const text of [head + target.slice(0, 10_000), `${target.slice(10_000)}\r\n--${BOUNDARY}--\r\n`]) {
        yield Uint8Array.from(Buffer.from(text))
      }
    }
    const read: string[] = []
    for await (const { body } of multipartParts(freeAfterUse(source()), BOUNDARY, { maxParts: 1 })) {
      read.push(String(await readWhole(body, target.length, 'too long')))
    }
    expect(read).toEqual([target])
  })
})

describe('the patch of Dicer', () => {
  it('refuses uploads if it does not fit', async () => {
    const prototype = Object.getPrototypeOf(Reflect.get(new Dicer({ boundary: BOUNDARY }), '_hparser')) as object
    const parse: unknown = Reflect.get(prototype, '_parseHeader')
    Reflect.set(prototype, '_parseHeader', undefined)
    onTestFinished(() => void Reflect.set(prototype, '_parseHeader', parse))

    const parts = multipartParts(Readable.from([]), BOUNDARY, { maxParts: 1 })
    await expect(parts.next()).rejects.toThrow('this version of @fastify/busboy')
  })
})
