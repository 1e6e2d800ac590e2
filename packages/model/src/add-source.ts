/** Converts the forms of content that callers may pass to `add()` to one form. */
import type { AddEntry, AddSource, AddSourceEntry } from '@pinset/interface'

/** Turns the content of each entry into a stream of bytes. Strings become UTF-8. */
export async function* entriesFromSource(source: AddSource): AsyncGenerator<AddEntry, void> {
  for await (const { content, ...entry } of source) {
    yield content === undefined ? entry : { ...entry, content: chunksOf(content) }
  }
}

function chunksOf(content: NonNullable<AddSourceEntry['content']>): AsyncIterable<Uint8Array> {
  if (typeof content === 'string') return stream([new TextEncoder().encode(content)])
  if (content instanceof Uint8Array) return stream([content])
  if (content instanceof Blob) return content.stream()
  return Symbol.asyncIterator in content ? content : stream(content)
}

async function* stream(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  yield* chunks
}
