/** Finds pins, and pins a CID that was pasted. */
import { parseContentAddress, ROUTING_IS_OFF } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

import { ipfsAddressIn } from '../address.ts'
import { client, cluster, notices, pins, session, uploads } from '../app.ts'
import { chosenFromInput } from '../chosen-files.ts'
import { AddButtons } from '../parts/add-buttons.tsx'
import { useTask } from '../parts/hooks.ts'
import { Icon } from '../parts/icons.tsx'
import type { Filter } from '../state/pin-list.ts'
import { homeText, shortId } from '../text.ts'
import { SearchField } from './controls.tsx'

/** The list is read after this pause in typing. */
const TYPING_MS = 200

export function Finder({ isFirst }: { readonly isFirst: boolean }): JSX.Element | null {
  const mayPin = session.may('add')
  const [text, setText] = usePastedText()
  const wanted = text.trim()
  useEffect(() => {
    const filter = pins.filter.value
    if (wanted === (filter.kind === 'text' ? filter.text : '')) return

    const next: Filter = wanted === '' ? { kind: 'everything' } : { kind: 'text', text: wanted }
    const timer = setTimeout(() => pins.find(next), TYPING_MS)
    return () => clearTimeout(timer)
  }, [wanted])
  if (isFirst && !mayPin) return null

  const findLabel = mayPin ? 'Find by name, or paste a CID' : 'Find by name or CID'
  const label = isFirst ? 'Or paste a CID to pin it' : findLabel
  return (
    <div>
      <div class="row wraps">
        <SearchField label={label} text={text} form="pin-address" onChange={setText} />
        {!isFirst && mayPin && <AddButtons />}
      </div>
      {pins.filter.value.kind === 'incomplete' && (
        <button type="button" class="button small chip" onClick={() => pins.find({ kind: 'everything' })}>
          Only incomplete pins <Icon name="close" size={16} />
        </button>
      )}
      <PinAddress text={text} onDone={() => setText('')} />
    </div>
  )
}

/** The text of the search field. A person can also paste an address or a picture anywhere on the page. */
function usePastedText(): [string, (text: string) => void] {
  const filter = pins.filter.value
  const [text, setText] = useState(filter.kind === 'text' ? filter.text : '')
  useTask((signal) => {
    const paste = ({ clipboardData, target }: ClipboardEvent): void => {
      if (clipboardData === null || target instanceof HTMLInputElement) return
      if (clipboardData.files.length > 0 && session.may('add')) uploads.add(chosenFromInput(clipboardData.files))
      else if (ipfsAddressIn(clipboardData.getData('text')) !== undefined) setText(clipboardData.getData('text'))
    }
    addEventListener('paste', paste, { signal })
  })
  return [text, setText]
}

function PinAddress({ text, onDone }: { readonly text: string; readonly onDone: () => void }): JSX.Element | null {
  const address = ipfsAddressIn(text)
  const [name, setName] = useState('')
  const page = pins.page.value
  const isNew = page?.filter.kind === 'text' && ipfsAddressIn(page.filter.text) === address && page.rows.length === 0
  if (address === undefined || !isNew) return null
  if (!session.may('add')) return <p class="soft">{shortId(address)} is not pinned.</p>

  const status = cluster.status.value
  const pin = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const title = name.trim() || shortId(address)
    const gateway = parseContentAddress(text.trim())?.gateway
    const options = { name: name.trim(), ...(gateway !== undefined && { origins: [gateway] }) }
    const pinning = client.pin(address, options)
    if (!(await notices.report(pinning, `${title} is pinned`))) return
    onDone()

    const written = await pinning
    const info = await client.status(written.pin.cid, { minRevision: written.revision }).catch(() => undefined)
    if (info?.needsRouting === true) notices.show(`${title} is pinned, but no machine has it yet. ${ROUTING_IS_OFF}`)
  }

  return (
    <form id="pin-address" class="pin-address note row wraps" onSubmit={(event) => void pin(event)}>
      <p>
        <b>{shortId(address)}</b> is not pinned yet.
      </p>
      <input
        value={name}
        placeholder="Name (optional)"
        aria-label="Name of the new pin"
        maxLength={80}
        onInput={(event) => setName(event.currentTarget.value)}
      />
      <button type="submit" class="button primary">
        Pin it{status !== undefined && ` on ${homeText(status)}`}
      </button>
    </form>
  )
}
