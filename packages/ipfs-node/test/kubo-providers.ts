/** A real Kubo that offers its content in one way at a time. */
import { TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { startTlsProxy } from './test-servers.ts'

export const PROVIDER_KINDS = ['a gateway', 'QUIC', 'ws', 'wss', 'TLS'] as const
export type ProviderKind = (typeof PROVIDER_KINDS)[number]

const SWARM = ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/udp/0/quic-v1']

/** Without noise, its TCP port works only with TLS. */
export function startProvider({ hasNoise }: { readonly hasNoise: boolean }): Promise<TestKubo> {
  const config = {
    'Addresses.Swarm': SWARM,
    'Swarm.Transports.Security': hasNoise ? { TLS: false } : { Noise: false },
    // By default, Kubo redirects requests for this name to a subdomain.
    'Gateway.PublicGateways': { localhost: null },
  }
  return TestKubo.start({ config })
}

/**
 * The multiaddr with the id of the Kubo.
 *
 * @param pem - of `createCertificate`.
 */
export async function addressOf(kubo: TestKubo, kind: ProviderKind, pem: string): Promise<string> {
  const { ID, Addresses } = JSON.parse(await kubo.call('id')) as { ID: string; Addresses: string[] }
  const find = (part: RegExp): string => Addresses.find((address) => part.test(address)) ?? ''
  const withTls = async (port: string | undefined, protocol: string): Promise<string> =>
    `/dns4/localhost/tcp/${await startTlsProxy(pem, Number(port))}/${protocol}/p2p/${ID}`
  if (kind === 'a gateway') return await withTls(new URL(await kubo.gateway()).port, 'https')
  if (kind === 'wss') return await withTls(find(/\/ws\//).split('/')[4], 'tls/ws')
  return find({ QUIC: /\/quic-v1\/p2p/, ws: /\/ws\//, TLS: /\/tcp\/\d+\/p2p/ }[kind])
}

/** @returns the CID. */
export async function addTo(kubo: TestKubo, content: Uint8Array): Promise<string> {
  const form = new FormData()
  form.append('file', new Blob([content as Uint8Array<ArrayBuffer>]))
  return (JSON.parse(await kubo.call('add', form)) as { Hash: string }).Hash
}
