/** What the file browser says instead of content. */
import type { ComponentChildren, JSX } from 'preact'

import type { Copies } from '../../copies.ts'
import { Button, withCode } from '../../parts/elements.tsx'
import { reasonOf } from '../../text.ts'

interface MessageProps {
  readonly title: string
  readonly children?: ComponentChildren
  readonly action?: JSX.Element | false
}

export function Message({ title, children, action }: MessageProps): JSX.Element {
  return (
    <div class="browser-message stack centered" role="status">
      <h2>{title}</h2>
      {children !== undefined && <p class="soft">{children}</p>}
      {action}
    </div>
  )
}

interface Props {
  /** Undefined: the request still runs. */
  readonly error: unknown
  readonly copies: Copies
  readonly onRetry: () => void
}

/** A read waits half a minute for missing content. The copies tell the reason at once. */
export function Unreadable({ error, copies: { complete, mark, needsRepair }, onRetry }: Props): JSX.Element {
  const retry = error !== undefined && <Button label="Read again" look="small" onClick={onRetry} />
  const isNowhere = complete === 0 && mark !== 'unknown'

  if (needsRepair && (isNowhere || error !== undefined)) {
    return (
      <Message title="A copy needs repair" action={retry}>
        {isNowhere
          ? 'No running machine has a complete copy. If you have the files, add them again. That repairs the copies.'
          : 'The machine repairs it from another copy. Until then, open this page on another machine.'}
      </Message>
    )
  }
  if (isNowhere && mark === 'off') {
    return (
      <Message title="No machine with a copy answers" action={retry}>
        Start one of the machines under “Copies”. The page continues by itself.
      </Message>
    )
  }
  if (isNowhere) {
    return (
      <Message title="The content has not arrived yet" action={retry}>
        The machines keep looking for it. If you have the files, add them again. If another computer has this content,
        start its IPFS node.
      </Message>
    )
  }

  if (error === undefined) return <p class="soft late">Reading…</p>
  return (
    <Message title="This cannot be read" action={retry}>
      {withCode(reasonOf(error))}
    </Message>
  )
}
