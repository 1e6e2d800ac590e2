/**
 * A real API server of Kubernetes with its controllers, on a `ContainerHost`.
 *
 * A kubelet needs control groups, so a loop replaces it: it runs each pod with Podman, and reports its readiness. The
 * loop ignores liveness probes and resources. A service is a DNS name for all its pods, also if they are not ready.
 */
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '../processes/spawned-cluster.ts'
import type { ContainerHost } from './container-host.ts'

const ROUND_MS = 2_000
const CONTROLLERS = 'deployment,disruption,pvc-protection,replicaset,serviceaccount,statefulset'

/** `kubectl exec` needs a kubelet. */
const KUBECTL = `#!/bin/sh
[ "$1" = exec ] || exec "$TOOLS/kubectl" "$@"
shift
[ "$1" = -it ] && shift
pod=$1
shift 2
exec podman exec "$pod" "$@"
`

type Labels = Readonly<Record<string, string>>

interface Metadata {
  readonly name: string
  readonly uid: string
  readonly labels?: Labels
  readonly deletionTimestamp?: string
}

interface Container {
  readonly image: string
  readonly command: readonly string[]
  readonly env?: readonly {
    readonly name: string
    readonly value?: string
    readonly valueFrom?: { readonly secretKeyRef?: { readonly name: string; readonly key: string } }
  }[]
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[]
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string }[]
  readonly readinessProbe?: {
    readonly initialDelaySeconds?: number
    readonly exec?: { readonly command: readonly string[] }
    readonly httpGet?: { readonly path: string; readonly port: string }
  }
}

interface Pod {
  readonly kind: 'Pod'
  readonly metadata: Metadata
  readonly spec: {
    readonly subdomain?: string
    readonly containers: readonly [Container]
    readonly securityContext: { readonly runAsUser: number }
    readonly terminationGracePeriodSeconds: number
    readonly volumes?: readonly {
      readonly name: string
      readonly persistentVolumeClaim: { readonly claimName: string }
    }[]
  }
}

type Resource =
  | Pod
  | { readonly kind: 'PersistentVolumeClaim'; readonly metadata: Metadata }
  | { readonly kind: 'Secret'; readonly metadata: Metadata; readonly data: Labels }
  | { readonly kind: 'Service'; readonly metadata: Metadata; readonly spec: { readonly selector?: Labels } }

interface RunningPod {
  readonly startMs: number
  isReady?: boolean
}

export class Kubernetes implements AsyncDisposable {
  readonly #host: ContainerHost
  /** By the uid of the pod. */
  readonly #running = new Map<string, RunningPod>()
  readonly #loop: Promise<void>
  #isStopping = false

  private constructor(host: ContainerHost) {
    this.#host = host
    this.#loop = this.#runPods()
  }

  /** Starts an empty cluster. It admits only pods with the security level "restricted". */
  static async start(host: ContainerHost): Promise<Kubernetes> {
    const token = randomUUID()
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    writeFileSync(join(host.directory, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
    writeFileSync(join(host.directory, 'tokens.csv'), `${token},admin,admin,system:masters\n`)
    host.addProgram('kubectl', KUBECTL)

    await host.startDaemon('etcd', 'etcd --data-dir etcd --unsafe-no-fsync')
    const server = [
      'kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates --token-auth-file tokens.csv',
      '--advertise-address 192.0.2.1 --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/24',
      '--service-account-issuer test --service-account-key-file accounts.key',
      '--service-account-signing-key-file accounts.key',
    ]
    await host.startDaemon('kube-apiserver', server.join(' '))
    await host.shell(`
      kubectl config set-cluster test --server https://127.0.0.1:6443 --insecure-skip-tls-verify
      kubectl config set-credentials admin --token ${token}
      kubectl config set-context test --cluster test --user admin
      kubectl config use-context test`)
    const restrict = 'kubectl label namespace default pod-security.kubernetes.io/enforce=restricted'
    await until('the API server responds', () => host.shell(restrict), { pauseMs: ROUND_MS, timeoutMs: 120_000 })

    const options = `--kubeconfig .kube/config --leader-elect=false --secure-port 0 --controllers ${CONTROLLERS}`
    await host.startDaemon('kube-controller-manager', `kube-controller-manager ${options}`)
    await host.shell('kubectl wait --for create serviceaccount/default --timeout 2m && podman network create pods')
    return new Kubernetes(host)
  }

  async #runPods(): Promise<void> {
    while (!this.#isStopping) {
      // A pod may change during a round. Then the next round tries again.
      await this.#runRound().catch((error: unknown) => console.warn(String(error)))
      await sleep(ROUND_MS)
    }
  }

  async #runRound(): Promise<void> {
    const list = await this.#host.shell('kubectl get pods,pvc,secrets,services --output json')
    const { items } = JSON.parse(list) as { readonly items: readonly Resource[] }

    for (const pod of items.filter((item) => item.kind === 'Pod')) {
      const running = this.#running.get(pod.metadata.uid)
      if (pod.metadata.deletionTimestamp !== undefined) await this.#stop(pod)
      else if (running === undefined) await this.#start(pod, items)
      else await this.#reportReadiness(pod, running)
    }
  }

  async #start(pod: Pod, resources: readonly Resource[]): Promise<void> {
    const { name, uid } = pod.metadata
    const [{ image, command }] = pod.spec.containers
    const options = [
      `--name=${name}`,
      `--hostname=${name}`,
      `--user=${pod.spec.securityContext.runAsUser}`,
      ...listDnsNames(pod, resources).flatMap((alias) => ['--network-alias', alias]),
      ...listVariables(pod, resources).flatMap((variable) => ['--env', variable]),
      ...listVolumes(pod, resources).flatMap((volume) => ['--volume', volume]),
    ]

    // A pod without a node would be deleted at once, while its container runs.
    const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name }, target: { name: 'node' } }
    await this.#host.shell(`
      podman run --detach --replace --network pods --cap-drop all ${quote(...options, image, ...command)}
      echo ${quote(JSON.stringify(binding))} | kubectl create --filename -`)
    this.#running.set(uid, { startMs: Date.now() })
  }

  async #stop({ metadata: { name }, spec }: Pod): Promise<void> {
    await this.#host.shell(`
      podman rm --force --ignore --time ${spec.terminationGracePeriodSeconds} ${name}
      kubectl delete pod ${name} --force --wait=false`)
  }

  async #reportReadiness(pod: Pod, running: RunningPod): Promise<void> {
    const isReady = await this.#probe(pod, running)
    if (isReady === running.isReady) return

    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] }
    const patch = quote(JSON.stringify({ status }))
    await this.#host.shell(`kubectl patch pod ${pod.metadata.name} --subresource status --patch ${patch}`)
    running.isReady = isReady
  }

  async #probe({ metadata: { name }, spec }: Pod, { startMs }: RunningPod): Promise<boolean> {
    const [{ readinessProbe: { exec, httpGet, initialDelaySeconds = 0 } = {}, ports }] = spec.containers
    if (Date.now() < startMs + initialDelaySeconds * 1000) return false

    let command = exec === undefined ? 'true' : `podman exec ${name} ${quote(...exec.command)}`
    if (httpGet !== undefined) {
      const address = `$(podman inspect --format '{{.NetworkSettings.Networks.pods.IPAddress}}' ${name})`
      const port = ports?.find((each) => each.name === httpGet.port)?.containerPort
      command = `curl --fail --max-time 3 "http://${address}:${port}${httpGet.path}"`
    }
    return await this.#host.shell(command).then(
      () => true,
      () => false,
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true
    await this.#loop
  }
}

function quote(...words: readonly string[]): string {
  return words.map((word) => `'${word.replaceAll("'", String.raw`'\''`)}'`).join(' ')
}

function listDnsNames({ metadata: { name, labels }, spec }: Pod, resources: readonly Resource[]): string[] {
  const selectsPod = (selector: Labels): boolean =>
    Object.keys(selector).every((key) => labels?.[key] === selector[key])
  return resources
    .filter((each) => each.kind === 'Service' && each.spec.selector !== undefined && selectsPod(each.spec.selector))
    .map(({ metadata }) => (metadata.name === spec.subdomain ? `${name}.${metadata.name}` : metadata.name))
}

/** A variable has a text, a secret, or the name of the pod. */
function listVariables({ metadata, spec }: Pod, resources: readonly Resource[]): string[] {
  const secrets = resources.filter((each) => each.kind === 'Secret')
  const values = new Map<string, string>()

  for (const { name, value, valueFrom: { secretKeyRef } = {} } of spec.containers[0].env ?? []) {
    if (value !== undefined) {
      values.set(
        name,
        value.replaceAll(/\$\((\w+)\)/gu, (_, other: string) => values.get(other) ?? ''),
      )
    } else if (secretKeyRef === undefined) {
      values.set(name, metadata.name)
    } else {
      values.set(
        name,
        atob(secrets.find((each) => each.metadata.name === secretKeyRef.name)?.data[secretKeyRef.key] ?? ''),
      )
    }
  }
  return Array.from(values, (entry) => entry.join('='))
}

/** A volume has the uid of its claim. So a new claim with an old name gets an empty volume. */
function listVolumes({ spec }: Pod, resources: readonly Resource[]): string[] {
  return (spec.containers[0].volumeMounts ?? []).map(({ name, mountPath }) => {
    const claimName = spec.volumes?.find((volume) => volume.name === name)?.persistentVolumeClaim.claimName
    const claim = resources.find(
      ({ kind, metadata }) => kind === 'PersistentVolumeClaim' && metadata.name === claimName,
    )
    if (claim === undefined) throw new Error(`the claim ${claimName} is missing`)
    return `${claim.metadata.uid}:${mountPath}`
  })
}
