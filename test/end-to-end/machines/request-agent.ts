/**
 * Runs on a machine of the test network and sends HTTP requests there. The test itself runs outside of that network.
 */
interface Request {
  readonly id: number
  readonly url: string
  readonly timeoutMs: number
  readonly method?: string
  readonly body?: string
  readonly headers?: Record<string, string>
}

process.on('message', ({ id, url, timeoutMs, ...init }: Request) => {
  fetch(url, { ...init, signal: AbortSignal.timeout(timeoutMs) })
    .then(async (res) => ({ id, status: res.status, text: await res.text() }))
    .catch((error: unknown) => ({ id, error: String((error as Error).cause ?? error) }))
    .then((response) => process.send?.(response))
    .catch(() => process.exit(1))
})
