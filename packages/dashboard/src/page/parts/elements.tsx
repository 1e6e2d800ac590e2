/** Buttons and texts that all views use. */
import type { ButtonHTMLAttributes, JSX, RenderableProps } from 'preact'

import { Icon, type IconName } from './icons.tsx'

export interface ButtonProps extends Pick<
  ButtonHTMLAttributes,
  'aria-disabled' | 'aria-label' | 'disabled' | 'onClick'
> {
  readonly label: string
  readonly icon?: IconName
  /** Classes of `base.css`. `link` and `plain` have no frame. */
  readonly look?: 'link' | 'plain' | 'primary' | 'small' | 'small danger'
}

export function Button({ label, icon, look, ...attributes }: ButtonProps): JSX.Element {
  return (
    <button type="button" class={look === 'link' || look === 'plain' ? look : `button ${look ?? ''}`} {...attributes}>
      {icon !== undefined && <Icon name={icon} />}
      {label}
    </button>
  )
}

/** Shows an error message, or nothing if `text` is undefined. */
export function Alert({ text, children }: RenderableProps<{ readonly text: string | undefined }>): JSX.Element | null {
  if (text === undefined) return null
  return (
    <p class="error" role="alert">
      {withCode(text)} {children}
    </p>
  )
}

/** Shows the commands in a text, which are between backquotes, as code. */
export function withCode(text: string): (string | JSX.Element)[] {
  return text.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))
}
