/**
 * Shows a file. Pinned content may be hostile, so it never becomes a document of this page.
 *
 * Texts, including HTML, become text nodes. Browsers run no scripts in `img`, `audio` and `video`. A new tab gets the
 * sandbox of the gateway.
 */
import { bytesText, sampleToText } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { useTask } from '../../parts/hooks.ts'
import { Icon } from '../../parts/icons.tsx'
import { readMessage } from '../../session.ts'
import { readable } from '../../text.ts'
import { type Content, urlOf, pageUrlOf } from '../content-urls.ts'
import { Message } from './unreadable.tsx'

const MAX_TEXT_BYTES = 100_000
/** Audio and video are read in parts, but a picture is read as a whole. */
const MAX_PICTURE_BYTES = 50_000_000

/** The beginning of a file. */
interface Sample {
  /** The media type that the gateway has found. */
  readonly type: string
  /** Null: the bytes are not UTF-8 text. */
  readonly text: string | null
}

interface Props {
  readonly content: Content
  readonly bytes: number
  /** A read that has failed is repeated when this changes. */
  readonly attempt: string
  readonly unreadable: (error: unknown) => JSX.Element
}

export function Preview({ content, bytes, attempt, unreadable }: Props): JSX.Element {
  const url = urlOf(content)
  const [{ sample, error }, setFound] = useState<{ readonly sample?: Sample; readonly error?: unknown }>({})

  const start = (signal: AbortSignal): void => {
    if (bytes === 0 || sample !== undefined) return
    setFound({})
    readSample(url, signal).then(
      (read) => setFound({ sample: read }),
      (cause: unknown) => {
        if (!signal.aborted) setFound({ error: cause })
      },
    )
  }
  useTask(start, [attempt])

  if (bytes === 0) return <Message title="This file is empty" />
  if (sample === undefined) return unreadable(error)

  const href = sample.type.startsWith('text/html') ? pageUrlOf(content) : url
  return (
    <div class="preview stack centered">
      <Shown content={content} bytes={bytes} {...sample} />
      <a class="link row" href={href} target="_blank" rel="noopener noreferrer">
        <Icon name="open" size={16} /> Open in a new tab
      </a>
    </div>
  )
}

function Shown({ content, bytes, type, text }: Pick<Props, 'content' | 'bytes'> & Sample): JSX.Element {
  const name = readable(content.name)
  const [hasFailed, setHasFailed] = useState(false)
  const media = { src: urlOf(content), onError: () => setHasFailed(true) }
  const [kind] = type.split('/')

  if (kind === 'image' && bytes <= MAX_PICTURE_BYTES && !hasFailed) return <img {...media} alt={name} />

  // Check the bytes before the media type, because `.ts` is the extension of TypeScript and of a video format.
  if (text !== null && type !== 'application/pdf') {
    return (
      <>
        <pre tabIndex={0} role="group" aria-label={`Text of ${name}`}>
          {text}
        </pre>
        {bytes > MAX_TEXT_BYTES && <p class="soft">These are the first {bytesText(MAX_TEXT_BYTES)}.</p>}
      </>
    )
  }

  if (hasFailed) {
    return (
      <Message title="No preview">The browser does not know this format, or could not read the whole file.</Message>
    )
  }
  if (kind === 'audio') return <audio {...media} controls preload="metadata" aria-label={name} />
  if (kind === 'video') return <video {...media} controls preload="metadata" aria-label={name} />
  return <Message title="No preview">Download the file, or open it in a new tab.</Message>
}

async function readSample(url: string, signal: AbortSignal): Promise<Sample> {
  const headers = { range: `bytes=0-${MAX_TEXT_BYTES - 1}` }
  const response = await fetch(url, { headers, signal, cache: 'no-store', credentials: 'omit' })
  if (!response.ok) {
    throw new Error((await readMessage(response)) ?? `the machine has responded with the status ${response.status}`)
  }

  const bytes = await response.arrayBuffer().catch((cause: unknown) => {
    throw new Error('the machine could not send the file; its log says why', { cause })
  })
  return { type: response.headers.get('content-type') ?? '', text: sampleToText(bytes.slice(0, MAX_TEXT_BYTES)) }
}
