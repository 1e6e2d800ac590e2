/** `ports.json`: the TCP ports that the system chose for port 0, so that a peer keeps its addresses after a restart. */
import type { MultiaddrText } from '@pinset/interface'
import { createServer } from 'node:net'

import { type DataDirectory, tryReadFile, writeFileAtomic } from './data-directory.ts'

/** The HTTP APIs of a peer. They have these names in `run.json`, too. */
export type ApiName = 'api' | 'ipfsProxy' | 'pinningService' | 'gateway'

const PORT_ZERO = /\/tcp\/0(?=\/|$)/

/**
 * Returns the port that a listener had at the last start.
 *
 * @param name - an HTTP API, or an address in `cluster.listen`.
 * @returns 0 if no port is remembered, or another program uses it now.
 */
export async function recallPort(directory: DataDirectory, name: string): Promise<number> {
  const port = (await readPorts(directory))[name] ?? 0
  return (await isFree({ port }).catch(() => false)) ? port : 0
}

/** False only if another listener has this port. */
export async function isFree(address: { readonly host?: string; readonly port: number }): Promise<boolean> {
  const server = createServer()
  return await new Promise((resolve) => {
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'EADDRINUSE'))
    server.listen(address, () => server.close(() => resolve(true)))
  })
}

export async function rememberPort(directory: DataDirectory, name: string, port: number): Promise<void> {
  const before = await readPorts(directory)
  if (before[name] === port) return
  await writeFileAtomic(directory.ports, `${JSON.stringify({ ...before, [name]: port })}\n`)
}

/** Replaces port 0 in the addresses where other peers reach this peer. */
export async function recallPorts(directory: DataDirectory, listen: readonly string[]): Promise<MultiaddrText[]> {
  const recall = async (address: MultiaddrText): Promise<MultiaddrText> =>
    PORT_ZERO.test(address) ? address.replace(PORT_ZERO, `/tcp/${await recallPort(directory, address)}`) : address
  return await Promise.all(listen.map(recall))
}

/**
 * Stores the ports that the system chose for the addresses with port 0.
 *
 * @param actual - the addresses that the peer got.
 */
export async function rememberPorts(
  directory: DataDirectory,
  listen: readonly MultiaddrText[],
  actual: readonly MultiaddrText[],
): Promise<void> {
  for (const address of listen.filter((each) => PORT_ZERO.test(each))) {
    const [, port] = /\/tcp\/(\d+)/.exec(actual.find((each) => isAt(each, address)) ?? '') ?? []
    if (port !== undefined) await rememberPort(directory, address, Number(port))
  }
}

/** Whether `actual` is the address that the peer got by listening on `listen`. */
function isAt(actual: MultiaddrText, listen: MultiaddrText): boolean {
  const [, family, host] = actual.split('/')
  const [, wantedFamily, wantedHost = ''] = listen.split('/')
  return family === wantedFamily && (host === wantedHost || ['0.0.0.0', '::'].includes(wantedHost))
}

/** The file only helps to keep the ports, so a damaged file counts as empty. */
async function readPorts(directory: DataDirectory): Promise<Readonly<Record<string, number>>> {
  try {
    return JSON.parse((await tryReadFile(directory.ports)) ?? '{}') as Record<string, number>
  } catch {
    return {}
  }
}
