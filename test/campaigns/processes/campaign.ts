/** Carries out the plan of a campaign on real peers under load, and checks the promises of the cluster. */
import { MAX_VOTERS } from '@pinset/interface'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { ClientLoad } from '../../support/processes/client-load.ts'
import { buildNextRelease } from '../../support/processes/next-release.ts'
import { PINSET, SpawnedCluster, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { MemoryProbe } from './memory.ts'
import { after, FIRST_PEERS, type PlannedPeer, planOf, type Step, stepText } from './plan.ts'

const CLIENTS = 3
const CLIENT_PAUSE_MS = 100
/** A busy machine may need this long to start a process. */
const STEP_TIMEOUT_MS = 180_000
/** Each request to all peers needs some milliseconds of the processor. */
const QUESTION_PAUSE_MS = 200
/** A command fails without a leader, and a busy machine may lose its leader at any time. */
const MAX_ATTEMPTS = 3

export interface CampaignOptions {
  readonly seed: number
  readonly steps: number
  readonly print: (line: string) => void
  readonly signal?: AbortSignal
}

/**
 * Prints each step and the results.
 *
 * @throws an error when a step fails or a promise is broken; then it has kept the logs of the peers.
 */
export async function runCampaign({ seed, steps, print, signal }: CampaignOptions): Promise<void> {
  const beginMs = performance.now()
  const plan = planOf(seed, steps)
  const done: Step[] = []
  using memory = new MemoryProbe()
  await using cluster = await SpawnedCluster.of(FIRST_PEERS.length)
  const campaign = new Campaign(cluster, print)
  await using load = new ClientLoad(CLIENTS, () => campaign.running, CLIENT_PAUSE_MS)
  const figures = async (when: string): Promise<void> =>
    print(`memory ${when}, after garbage collection:${await memory.figures(campaign.running)}`)
  try {
    await figures('at the beginning')
    for (const [at, step] of plan.entries()) {
      if (signal?.aborted === true) {
        print('interrupted: no more steps')
        break
      }
      const stepMs = performance.now()
      print(`${at + 1} of ${plan.length}: ${stepText(step)}`)
      await campaign.carryOut(step)
      await campaign.settled()
      done.push(step)
      print(`  ${seconds(stepMs)} s, ${load.acknowledged} writes`)
      if (load.lost.length > 0) break
      if (at === Math.floor(plan.length / 2)) await figures('in the middle')
    }
    await load.stop()
    const { appliedIndex, stateDigest } = await cluster.agree(campaign.running)
    await load.check(campaign.running)
    await figures('at the end')
    const kinds = Map.groupBy(done, ({ kind }) => kind)
    print(
      `${done.length} steps in ${seconds(beginMs)} s: ${[...kinds].map(([kind, all]) => `${all.length} ${kind}`).join(', ')}`,
    )
    print(`${load.acknowledged} acknowledged writes of ${load.expected.size} pins, 0 lost`)
    print(`revision ${appliedIndex} with digest ${stateDigest} on all ${campaign.running.length} peers`)
    print(`longest time without an acknowledged write: ${(load.longestPauseMs / 1000).toFixed(1)} s`)
    print(`${load.repeated} writes needed a second attempt, ${load.failed.length} failed twice`)
    for (const failure of load.failed) print(`  ${failure}`)
  } catch (error) {
    const directory = mkdtempSync(join(tmpdir(), 'pinset-campaign-'))
    for (const { name, log } of cluster.peers) writeFileSync(join(directory, `${name}.log`), log)
    print(`failed; the logs of all peers are in ${directory}`)
    throw error
  }
}

const seconds = (sinceMs: number): string => ((performance.now() - sinceMs) / 1000).toFixed(1)

class Campaign {
  readonly #cluster: SpawnedCluster
  /** What the members must be after the last step. */
  #planned = FIRST_PEERS
  /** By release. */
  readonly #programs = [PINSET]
  readonly #print: (line: string) => void
  /** Made before the newest secret. The next new peer tries it first. */
  #oldInvitation: string | undefined
  #turn = 0

  constructor(cluster: SpawnedCluster, print: (line: string) => void) {
    this.#cluster = cluster
    this.#print = print
  }

  get running(): readonly SpawnedPeer[] {
    return this.#planned.filter(({ isUp }) => isUp).map(({ name }) => this.#peer(name))
  }

  async carryOut(step: Step): Promise<void> {
    if (step.kind === 'new-secret' && (await this.running[0]?.cluster())?.secretIsChanging) {
      return this.#print('  left out, because a peer that is off may not have the last secret')
    }
    const isAboveFive = after(this.#planned, step).filter(({ hasVote }) => hasVote).length > MAX_VOTERS
    const isForced = isAboveFive && 'hasVote' in step && step.hasVote
    // Otherwise the cluster would choose five of the planned voters.
    for (const { name, hasVote } of this.#planned) {
      if (isForced && hasVote) await this.#command('peers', 'set', name, 'vote', 'on')
    }
    if (step.kind === 'join') await this.#join(step)
    if (step.kind === 'join' && isForced) {
      await until(`${step.peer} is a member`, async () => (await this.#peer(step.peer).cluster()).relation === 'member')
      await this.#peer(step.peer).must('peers', 'set', step.peer, 'vote', 'on')
    }
    if (step.kind === 'new-secret') this.#oldInvitation = await this.#command('invite')
    // Clients do not use a peer that leaves, and use a new one only now.
    this.#planned = after(this.#planned, step)
    if (step.kind === 'new-secret') await this.#command('cluster', 'new-secret')
    else await this.#change(this.#peer(step.peer), step)
  }

  async #change(peer: SpawnedPeer, step: Exclude<Step, { readonly kind: 'new-secret' }>): Promise<void> {
    if (step.kind === 'start') {
      await peer.start()
    } else if (step.kind === 'kill') {
      await peer.kill()
    } else if (step.kind === 'stop') {
      await stop(peer)
    } else if (step.kind === 'transfer') {
      await this.#command('cluster', 'transfer', peer.name)
    } else if (step.kind === 'vote') {
      await this.#command('peers', 'set', peer.name, 'vote', step.hasVote ? 'on' : 'off')
    } else if (step.kind === 'remove') {
      await this.#command('peers', 'rm', peer.name, '--force')
      await peer.stop()
    } else if (step.kind === 'leave') {
      await peer.must('leave', '--force')
      await peer.stop()
    } else if (step.kind !== 'join') {
      const program = step.kind === 'upgrade' ? await this.#programOf(step.release) : peer.program
      await stop(peer)
      peer.program = program
      await peer.start()
    }
  }

  /** With an invitation that works once. The cluster refuses an invitation that is older than its secret. */
  async #join({ peer, release, hasVote }: Extract<Step, { readonly kind: 'join' }>): Promise<void> {
    const invitation = await this.#command('invite', peer, ...(hasVote ? [] : ['--may-be-away']))
    this.#cluster.program = await this.#programOf(release)
    const old = this.#oldInvitation
    this.#oldInvitation = undefined
    const joining = await this.#cluster.add(['--join', (old ?? invitation).trim()])
    if (old === undefined) return
    await until(`${peer} is refused`, async () => /has another secret|does not work any more/u.test(joining.log))
    await stop(joining)
    await joining.must('init', '--force', '--name', peer, ...joining.host.initArguments, '--join', invitation.trim())
    await joining.start()
  }

  async #programOf(release: number): Promise<string> {
    const directory = join(this.#cluster.directory, `release-${release}`)
    const at = release - 1
    this.#programs[at] ??= await buildNextRelease(directory, release)
    return this.#programs[at]
  }

  #peer(name: string): SpawnedPeer {
    const peer = this.#cluster.peers.find((each) => each.name === name)
    if (peer === undefined) throw new Error(`there is no ${name}`)
    return peer
  }

  /**
   * Asks another running member each time.
   *
   * @returns the output.
   */
  async #command(...args: readonly string[]): Promise<string> {
    for (let attempt = 1; ; attempt += 1) {
      this.#turn += 1
      const peer = this.running[this.#turn % this.running.length]
      if (peer === undefined) throw new Error('no member runs')
      const { code, stdout, stderr } = await peer.cli(...args)
      if (code === 0) return stdout
      this.#print(`  pinset ${args.join(' ')} on ${peer.name} ended with ${code}: ${stderr.trim()}`)
      if (attempt === MAX_ATTEMPTS) {
        // An attempt whose outcome was not known may have succeeded.
        if (await this.#isAsPlanned()) return ''
        throw new Error(`pinset ${args.join(' ')} failed ${attempt} times`)
      }
      await this.#cluster.leader(this.running)
    }
  }

  /** Resolves when all running peers see the planned members with their votes, and the same leader. */
  async settled(): Promise<void> {
    const options = { timeoutMs: STEP_TIMEOUT_MS, pauseMs: QUESTION_PAUSE_MS }
    await until(`one leader and ${textOf(this.#planned)}`, () => this.#isAsPlanned(), options)
  }

  async #isAsPlanned(): Promise<boolean> {
    const seen = await Promise.all(this.running.map((peer) => peer.cluster()))
    const planned = textOf(this.#planned)
    // For a moment, the others still follow a leader that was killed.
    const leaderNow = seen.find(({ leader, peerId }) => leader === peerId)?.peerId
    const secretIsMissing = this.#planned.some(({ hasNewestSecret }) => !hasNewestSecret)
    // A new leader does not know whether a peer that is off has the newest secret.
    const secretIsKnown = this.#planned.every(({ isUp }) => isUp)
    return seen.every(({ leader, members, secretIsChanging }) => {
      const present = members.map(({ name, suffrage }) => ({ name, hasVote: suffrage === 'voter' }))
      const isExpected = secretIsChanging ? !secretIsKnown : !secretIsMissing
      return leaderNow !== undefined && leader === leaderNow && isExpected && textOf(present) === planned
    })
  }
}

function textOf(peers: readonly Pick<PlannedPeer, 'name' | 'hasVote'>[]): string {
  return peers
    .map(({ name, hasVote }) => (hasVote ? name : `${name} without vote`))
    .toSorted()
    .join(', ')
}

async function stop(peer: SpawnedPeer): Promise<void> {
  const code = await peer.stop()
  if (code !== 0) throw new Error(`${peer.name} ended with ${code} instead of 0`)
}
