import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

/** A server on loopback. The handler returns a body, or a status. */
export async function serve(
  handle: (
    url: URL,
    request: IncomingMessage,
    response: ServerResponse,
  ) => Promise<string | Uint8Array | number> | string | Uint8Array | number,
): Promise<Disposable & { readonly url: string }> {
  const server = createServer((request, response) => {
    const respond = async (): Promise<void> => {
      const result = await handle(new URL(request.url ?? '', 'http://host'), request, response)
      if (typeof result === 'number') response.writeHead(result).end()
      else response.end(result)
    }
    respond().catch(() => response.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() }
}
