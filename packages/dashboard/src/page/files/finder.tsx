/** Finds pins, and pins a CID that was pasted. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

import { ipfsAddressIn } from '../address.ts'
import { useApp } from '../app.ts'
import { chosenFromInput } from '../chosen-files.ts'
import { AddButtons } from '../parts/add-buttons.tsx'
import { Close, Search } from '../parts/icons.tsx'
import { homeText, shortId } from '../text.ts'

/** The list is read after this pause in typing. */
const TYPING_MS = 200

export function Finder({ isFirst }: { readonly isFirst: boolean }): JSX.Element | null {
  const { pins, session } = useApp()
  const mayPin = session.mayPin.value
  const [text, setText] = usePastedText()
  const wanted = text.trim()
  useEffect(() => {
    const filter = pins.filter.value
    if (wanted === (filter.kind === 'text' ? filter.text : '')) return
    const timer = setTimeout(
      () => pins.find(wanted === '' ? { kind: 'everything' } : { kind: 'text', text: wanted }),
      TYPING_MS,
    )
    return () => clearTimeout(timer)
  }, [wanted])
  if (isFirst && !mayPin) return null
  const label = isFirst ? 'Or paste a CID to pin it' : mayPin ? 'Find by name, or paste a CID' : 'Find by name or CID'
  return (
    <div class="finder">
      <div class="finder-row">
        <label class="search">
          <Search />
          <input
            type="search"
            form="pin-address"
            value={text}
            placeholder={label}
            aria-label={label}
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </label>
        {!isFirst && mayPin && <AddButtons />}
      </div>
      {pins.filter.value.kind === 'incomplete' && (
        <button type="button" class="button chip" onClick={() => pins.find({ kind: 'everything' })}>
          Only incomplete pins <Close size={16} />
        </button>
      )}
      <PinAddress address={ipfsAddressIn(text)} onDone={() => setText('')} />
    </div>
  )
}

/** The text of the search field. A person can also paste an address or a picture anywhere on the page. */
function usePastedText(): [string, (text: string) => void] {
  const { uploads, session, pins } = useApp()
  const filter = pins.filter.value
  const [text, setText] = useState(filter.kind === 'text' ? filter.text : '')
  useEffect(() => {
    const paste = ({ clipboardData, target }: ClipboardEvent): void => {
      if (clipboardData === null || target instanceof HTMLInputElement) return
      if (clipboardData.files.length > 0 && session.mayPin.value) uploads.add(chosenFromInput(clipboardData.files))
      else if (ipfsAddressIn(clipboardData.getData('text')) !== null) setText(clipboardData.getData('text'))
    }
    addEventListener('paste', paste)
    return () => removeEventListener('paste', paste)
  }, [])
  return [text, setText]
}

interface PinAddressProps {
  readonly address: string | null
  readonly onDone: () => void
}

function PinAddress({ address, onDone }: PinAddressProps): JSX.Element | null {
  const app = useApp()
  const [name, setName] = useState('')
  const page = app.pins.page.value
  const isNew = page?.filter.kind === 'text' && ipfsAddressIn(page.filter.text) === address && page.rows.length === 0
  if (address === null || !isNew) return null
  if (!app.session.mayPin.value) return <p class="soft">{shortId(address)} is not pinned.</p>
  const status = app.cluster.status.value
  return (
    <form
      id="pin-address"
      class="pin-address"
      onSubmit={(event) => {
        event.preventDefault()
        void app.pin(address, name.trim()).then((isPinned) => isPinned && onDone())
      }}
    >
      <p>
        <strong>{shortId(address)}</strong> is not pinned yet.
      </p>
      <input
        value={name}
        placeholder="Name (optional)"
        aria-label="Name of the new pin"
        maxLength={80}
        onInput={(event) => setName(event.currentTarget.value)}
      />
      <button type="submit" class="button primary">
        Pin it{status !== null && ` on ${homeText(status)}`}
      </button>
    </form>
  )
}
