import { effect, signal } from '@preact/signals'
import { render } from 'preact'

import { App, AppContext } from './app.ts'
import { Page } from './frame/page.tsx'

// A reverse proxy may serve the peer below a path, such as /pinset/.
const app = new App(new URL('.', location.href).href)
const root = document.querySelector('#page')
if (root === null) throw new Error('index.html has no place for the page')
root.replaceChildren()
render(
  <AppContext.Provider value={app}>
    <Page />
  </AppContext.Provider>,
  root,
)

const isVisible = signal(!document.hidden)
document.addEventListener('visibilitychange', () => (isVisible.value = !document.hidden))

// The browser asks before it closes the page and ends an upload.
addEventListener('beforeunload', (event) => {
  if (app.uploads.all.value.some(({ state }) => state !== 'failed')) event.preventDefault()
})

// Closing the message completes a pending removal; see `Removals`. A busy browser may skip `pagehide`, and phones skip `beforeunload`.
for (const event of ['beforeunload', 'pagehide']) addEventListener(event, () => app.notices.close())

// A hidden page does not need news, and browsers allow only six connections to a server. A new login begins anew.
effect(() => {
  if (app.session.isLocked.value || !isVisible.value) return
  const following = new AbortController()
  void app.follow(following.signal)
  return () => following.abort()
})
