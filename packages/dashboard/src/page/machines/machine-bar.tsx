/** The machines in one line above the files. Problems come first. Many healthy machines become one number. */
import type { ClusterStatus } from '@pinset/interface'
import { countText, nameOf } from '@pinset/model'
import type { JSX, RenderableProps } from 'preact'

import { cluster } from '../app.ts'
import { Icon, StateMark } from '../parts/icons.tsx'
import { type Condition, conditionsOf, needsAttention } from './conditions.ts'
import { connectionProblems } from './connection-graph.ts'

const MAX_PROBLEMS = 3
const MAX_NAMES = 7

export function MachineBar({ status }: { readonly status: ClusterStatus }): JSX.Element {
  const all = conditionsOf({ status, peers: cluster.peers.value })
  const problems = all.filter(needsAttention)
  const shown = problems.length > MAX_PROBLEMS ? problems.slice(0, MAX_PROBLEMS - 1) : problems
  const [firstHidden] = problems.slice(shown.length)

  const others = all.slice(problems.length)
  const {
    named = [],
    running = [],
    away = [],
  } = Object.groupBy(others, ({ level }) => (all.length <= MAX_NAMES ? 'named' : level))

  return (
    <ul class="machine-bar row wraps" aria-label="Machines">
      {shown.map(namedPill)}
      {firstHidden !== undefined && (
        <Pill {...firstHidden}>{problems.length - shown.length} more machines have problems</Pill>
      )}
      {connectionProblems(status).map((text) => (
        <Pill key={text} level="warning" mark="failed">
          {text}
        </Pill>
      ))}
      {named.map(namedPill)}
      {running.length > 0 && (
        <Pill level="running" mark="done">
          {countText(running.length, 'machine')} running
        </Pill>
      )}
      {away.length > 0 && (
        <Pill level="away" mark="off">
          {away.length} away
        </Pill>
      )}
    </ul>
  )

  function namedPill(condition: Condition): JSX.Element {
    const { member, level, text } = condition
    return (
      <Pill key={member.peerId} {...condition}>
        <b class="cut" dir="auto">
          {nameOf(member)}
        </b>
        {member.peerId === status.leader && (
          <span class="pill-leader" title="Leader">
            <Icon name="crown" size={14} /> <span class="hidden">Leader</span>
          </span>
        )}
        <span class={level === 'running' ? 'hidden' : ''}> {text}</span>
      </Pill>
    )
  }
}

function Pill({ level, mark, children }: RenderableProps<Pick<Condition, 'level' | 'mark'>>): JSX.Element {
  return (
    <li>
      <a class={`pill card row small level-${level}`} href="#machines">
        <StateMark mark={mark} />
        {children}
      </a>
    </li>
  )
}
