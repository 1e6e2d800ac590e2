/** The parts of the page that keep state. The page has one of each. */
import { computed, signal } from '@preact/signals'

import { ClusterView } from './cluster-view.ts'
import { notices } from './notices.ts'
import { type Part, session } from './session.ts'
import { PinList } from './state/pin-list.ts'
import { hashToPlace } from './state/place.ts'
import { Removals } from './state/removals.ts'
import { Statuses } from './state/statuses.ts'
import { Uploads } from './uploads.ts'

export { client, session } from './session.ts'
export { notices }
export const cluster: Part<ClusterView> = new ClusterView()
export const pins: Part<PinList> = new PinList()
export const statuses: Part<Statuses> = new Statuses()
export const removals = new Removals()
export const uploads: Part<Uploads> = new Uploads((name, { version = 1, isUnchanged, requestId }) => {
  if (requestId !== undefined) removals.cancel(requestId)

  const added = version > 1 ? `was added as version ${version}` : 'was added'
  notices.show(`${name} ${isUnchanged === true ? 'has not changed' : added}`)
})

/** The fragment of the address names the view, so the buttons "back" and "reload" work. */
const fragment = signal(location.hash)
addEventListener('hashchange', () => {
  fragment.value = location.hash
})

/** The open name. Undefined: none. */
export const place = computed(() => hashToPlace(fragment.value))
export const view = computed(() => {
  if (fragment.value === '#machines') return 'machines'
  if (fragment.value === '#users' && session.may('admin')) return 'users'
  if (fragment.value === '#removed') return 'removed'
  return place.value === undefined ? 'list' : 'name'
})
