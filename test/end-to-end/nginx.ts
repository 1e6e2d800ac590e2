/** A real nginx with one server. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'

import { until } from './harness.ts'

/**
 * Starts an nginx that listens at a Unix socket, because it cannot choose a free port.
 *
 * @param path - the beginning of the paths of all its files.
 * @param server - the directives of its `server` block. They can use the cache `cache`.
 */
export async function startNginx(path: string, server: string): Promise<AsyncDisposable & { readonly socket: string }> {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${path}-tmp;`)
  writeFileSync(
    `${path}.conf`,
    `user ${userInfo().username}; daemon off; master_process off; pid ${path}.pid; events {}
    http {
      access_log off; ${temporary.join(' ')}
      proxy_cache_path ${path}-cache keys_zone=cache:1m;
      server { listen unix:${path}.sock; ${server} }
    }`,
  )
  const nginx = spawn('nginx', ['-c', `${path}.conf`, '-e', `${path}.log`], { stdio: 'ignore' })
  const exited = once(nginx, 'exit')
  const stop = async (): Promise<void> => void (nginx.kill('SIGKILL') && (await exited))
  await until('nginx listens', async () => existsSync(`${path}.pid`)).catch(async (error: unknown) => {
    await stop()
    throw error
  })
  return { socket: `${path}.sock`, [Symbol.asyncDispose]: stop }
}
