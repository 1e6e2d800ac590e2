/** A short message at the bottom of the page. */
import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

import { notices } from '../app.ts'
import { withCode } from './elements.tsx'
import { Icon } from './icons.tsx'

export function Toast(): JSX.Element {
  const notice = notices.current.value
  const popover = useRef<HTMLDivElement>(null)

  // As a popover, the message is also above an open dialog.
  useLayoutEffect(() => {
    if (notice === undefined) return
    popover.current?.showPopover()
    return () => popover.current?.hidePopover()
  }, [notice])

  return (
    <div role="status">
      <div
        ref={popover}
        popover="manual"
        class="toast row"
        onMouseEnter={() => notices.pause()}
        onMouseLeave={() => notices.resume()}
      >
        <span>{withCode(notice?.text ?? '')}</span>
        {notice?.action && (
          // Without `autofocus`, a keyboard user would have to pass the whole list to get here in time.
          <button type="button" autofocus onClick={() => notices.act()}>
            {notice.action.label}
          </button>
        )}
        <button type="button" aria-label="Close the message" onClick={() => notices.close()}>
          <Icon name="close" size={16} />
        </button>
      </div>
    </div>
  )
}
