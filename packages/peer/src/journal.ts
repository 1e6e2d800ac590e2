/** Logs changes of leader and membership, so that an operator can later see what happened. */
import { advise } from '@pinset/endpoints'
import type { Consensus, LogFields, Logger, Member, PeerId } from '@pinset/interface'
import { absenceText, attempt } from '@pinset/model'

type Observed = Pick<Consensus, 'events' | 'status'>

/** Another peer usually leads after one or two seconds. */
const LEADERLESS_MS = 10_000

/** @returns a function that stops the messages about leaders. */
export function journalChanges(consensus: Observed, self: PeerId, logger: Logger): () => void {
  const { events } = consensus
  const endLeaders = journalLeaders(consensus, self, logger)

  let known = ''
  events.on('membership:change', ({ index, membership }) => {
    const members = membership.members.map(({ name, peerId, suffrage }) => `${name} ${suffrage} ${peerId}`)
    if (members.join() !== known) logger.info('The members have changed', { index, members })
    known = members.join()
  })

  journalRemoval(consensus, logger)
  return endLeaders
}

/** Warns only if no peer leads for a while, because leaders also change when a peer is restarted. */
export function journalLeaders(consensus: Observed, self: PeerId, logger: Logger): () => void {
  let timer: NodeJS.Timeout | undefined
  const warn = (): void => {
    if (consensus.status().relation === 'member') {
      logger.warn('There is no leader, so nothing can be pinned or removed; `pinset cluster status` shows why')
    }
  }

  const end = consensus.events.on('leader:change', ({ leader, term }) => {
    if (leader === null) {
      timer ??= setTimeout(warn, LEADERLESS_MS).unref()
      return
    }

    clearTimeout(timer)
    timer = undefined
    const name = consensus.status().members.find(({ peerId }) => peerId === leader)?.name
    const message = leader === self ? 'This peer leads' : 'Another peer leads'
    logger.info(message, { leader: name || leader, peer: leader, term })
  })

  return () => {
    end()
    clearTimeout(timer)
  }
}

/**
 * Warns once when this peer was removed or left behind, even if that was before its start. Other warnings do not matter
 * then.
 */
export function journalRemoval({ events }: Pick<Consensus, 'events'>, logger: Logger): void {
  let loggedText: string | undefined
  events.on('status:change', (status) => {
    const isOut = status.relation === 'removed' || status.isLeftBehind
    const text = isOut ? (absenceText(status, advise) ?? undefined) : undefined
    if (text !== undefined && text !== loggedText) logger.warn(text)
    loggedText = text
  })
}

/** The transport knows only the ids of peers. This logger adds the name of the member to each entry about a peer. */
export function withMemberNames(logger: Logger, listMembers: () => readonly Pick<Member, 'peerId' | 'name'>[]): Logger {
  const addName = (fields: LogFields = {}): LogFields => {
    // A peer that is starting may have no membership yet.
    const member = attempt(listMembers)?.find(({ peerId }) => peerId === fields['peer'])?.name
    return member === undefined ? fields : { member, ...fields }
  }

  return {
    debug: (message, fields) => logger.debug(message, fields),
    info: (message, fields) => logger.info(message, addName(fields)),
    warn: (message, fields) => logger.warn(message, addName(fields)),
    error: (message, fields) => logger.error(message, addName(fields)),
  }
}
