/** Makes stand-ins for the images that the files in containers/ name, so that the tests need no image registry. */
import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, existsSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { REPOSITORY } from '../processes/pages.ts'
import type { ContainerHost } from './container-host.ts'

const readOutput = (command: string): string => execFileSync('sh', ['-c', command], { encoding: 'utf8' }).trim()

/** The images have Debian, with the Node.js and the Prometheus of this computer. Grafana's image only sleeps. */
export async function makeBaseImages(host: ContainerHost): Promise<void> {
  const root = join(host.directory, 'base')
  const [mirror = '', release = ''] = readOutput("apt-get indextargets --format '$(REPO_URI) $(RELEASE)'").split(/\s/u)
  const options = ['--quiet', '--variant=minbase', '--dpkgopt=force-unsafe-io', '--include=libstdc++6,libatomic1']
  execFileSync('mmdebstrap', [...options, release, root, mirror])
  addNode(root)
  cpSync(readOutput('command -v prometheus'), join(root, 'usr/bin/prometheus'))

  const node = findImage('Containerfile', 'node')
  await host.shell(`tar -cC base . | podman import --quiet - ${node} && rm -r base`)

  const prometheus = '["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]'
  const steps = {
    prometheus: `RUN install -d -o nobody /prometheus /etc/prometheus\nUSER nobody\nCMD ${prometheus}`,
    grafana: 'STOPSIGNAL SIGKILL\nCMD ["sleep", "infinity"]',
  }
  for (const [name, text] of Object.entries(steps)) {
    writeFileSync(join(host.directory, 'bin', `${name}.image`), `FROM ${node}\n${text}\n`)
    await host.shell(`podman build --tag ${findImage('compose.yaml', name)} --file bin/${name}.image bin`)
  }
}

function findImage(file: string, name: string): string {
  const text = readFileSync(join(REPOSITORY, 'containers', file), 'utf8')
  const image = new RegExp(`\\S+/${name}:\\S+`, 'u').exec(text)?.[0]
  if (image === undefined) throw new Error(`${file} names no image of ${name}`)
  return image
}

/** Adds what the official image has. npm gets the registry and the certificates of this computer. */
function addNode(root: string): void {
  cpSync(process.execPath, join(root, 'usr/local/bin/node'))
  const npm = join(realpathSync(readOutput('command -v npm')), '../..')
  cpSync(npm, join(root, 'usr/local/lib/node_modules/npm'), { recursive: true })
  for (const name of ['npm', 'npx']) {
    symlinkSync(`../lib/node_modules/npm/bin/${name}-cli.js`, join(root, 'usr/local/bin', name))
  }
  execFileSync('chroot', [root, 'useradd', '--uid', '1000', '--create-home', 'node'])

  const npmrc = join(root, 'root/.npmrc')
  writeFileSync(npmrc, `registry=${readOutput('npm config get registry')}\n`)
  const certificates = process.env['NODE_EXTRA_CA_CERTS'] ?? readOutput('npm config get cafile')
  if (existsSync(certificates)) {
    cpSync(certificates, join(root, 'usr/local/etc/certificates.pem'), { dereference: true })
    appendFileSync(npmrc, 'cafile=/usr/local/etc/certificates.pem\n')
  }
}
