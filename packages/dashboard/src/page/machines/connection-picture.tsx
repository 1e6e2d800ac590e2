/**
 * The connections between the machines as a picture, with a legend and the same facts as sentences.
 *
 * The machines are on a circle in the order of their names, so nothing moves when a connection changes. Each kind of
 * line and of machine has its own shape.
 */
import type { ClusterStatus, PeerId } from '@pinset/interface'
import { connectionSentences, nameOf } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { withCode } from '../parts/elements.tsx'
import { byName, fullSentence } from '../text.ts'
import type { Condition } from './conditions.ts'
import { type Edge, edgesOf } from './connection-graph.ts'

interface Point {
  readonly x: number
  readonly y: number
}

type NodeKind = keyof typeof NODE_NAMES

const EDGE_NAMES = { direct: 'Direct', relayed: 'Relayed', down: 'Missing', ipfs: 'IPFS connection is down' }
const NODE_NAMES = { leader: 'Leader', voter: 'Votes', learner: 'No vote', failed: 'Failed', away: 'Away' }

/** All lengths are in units of the `viewBox`, about a pixel. The centre is at 0, 0. */
const MIN_HALF_WIDTH = 200
const MAX_NODE_RADIUS = 15
/** More names overlap, unless they point away from the centre. */
const MAX_LEVEL_NAMES = 12
const MAX_NAME_CHARACTERS = 12
/** The machines cover most of a shorter line. */
const MIN_LINE_LENGTH = 80

interface Props {
  readonly status: ClusterStatus
  readonly conditions: readonly Condition[]
}

export function ConnectionPicture({ status, conditions }: Props): JSX.Element {
  const sentences = [...connectionSentences(status), ...(status.ipfsDisconnections ?? []).map(({ message }) => message)]
  return (
    <section class="connections" aria-labelledby="connections-title">
      <h2 id="connections-title" class="view-top row">
        Connections
      </h2>
      <Graph status={status} conditions={conditions} />
      <Legend status={status} conditions={conditions} />
      <ul id="connection-sentences" class="stack small">
        {sentences.map((text) => (
          <li key={text}>{withCode(fullSentence(text))}</li>
        ))}
      </ul>
    </section>
  )
}

function nodeKindOf({ member, level }: Condition, { leader }: ClusterStatus): NodeKind {
  if (level === 'failed' || level === 'away') return level
  return member.peerId === leader ? 'leader' : member.suffrage
}

function Graph({ status, conditions }: Props): JSX.Element {
  const kinds = new Map(conditions.map((condition) => [condition.member.peerId, nodeKindOf(condition, status)]))
  const [pointedAt, setPointedAt] = useState<PeerId>()

  const members = byName(status.members)
  const count = members.length
  const isCrowded = count > MAX_LEVEL_NAMES
  const radius = isCrowded ? 140 : 112
  const nodeRadius = Math.min(MAX_NODE_RADIUS, (2 * radius) / count)
  const fontSize = Math.min(15, (5 * radius) / count)
  const longestName = Math.min(MAX_NAME_CHARACTERS, Math.max(...members.map((member) => nameOf(member).length)))
  const nameWidth = nodeRadius + 14 + 0.66 * fontSize * longestName
  const halfWidth = Math.max(MIN_HALF_WIDTH, radius + nameWidth)

  // Two machines are side by side. Otherwise the first one is at the top.
  const angleOf = (at: number): number => (at / count) * 2 * Math.PI - (count === 2 ? Math.PI : Math.PI / 2)
  const points = new Map(members.map(({ peerId }, at) => [peerId, polar(angleOf(at), radius)]))
  const heights = [...points.values()].map(({ y }) => y)
  const margin = isCrowded ? nameWidth : 50
  const top = Math.min(...heights) - margin

  return (
    <svg
      class="graph card"
      role="img"
      aria-label="The connections between the machines"
      aria-describedby="connection-sentences"
      viewBox={`${-halfWidth} ${top} ${2 * halfWidth} ${Math.max(...heights) + margin - top}`}
      style={{ '--direct-opacity': Math.min(1, 4 / count), '--direct-width': isCrowded ? 0.7 : 2 }}
      font-size={fontSize}
    >
      {edgesOf(status).map((edge) => {
        const [from, to] = edge.peerIds.map((peerId) => points.get(peerId))
        if (from === undefined || to === undefined) return null
        if (pointedAt !== undefined && !edge.peerIds.includes(pointedAt)) return null

        const relay = edge.relay === undefined ? undefined : points.get(edge.relay)
        const line = { kind: edge.kind, from, to, control: controlOf(edge.kind, from, to, relay) }
        return <Line key={`${edge.kind} ${edge.peerIds.join()}`} {...line} />
      })}
      {members.map((member, at) => {
        const kind = kinds.get(member.peerId) ?? 'voter'
        return (
          <g
            key={member.peerId}
            class={`node node-${kind}`}
            onMouseEnter={() => setPointedAt(member.peerId)}
            onMouseLeave={() => setPointedAt(undefined)}
          >
            <title>{`${nameOf(member)}: ${NODE_NAMES[kind]}`}</title>
            <Shape kind={kind} {...polar(angleOf(at), radius)} radius={nodeRadius} />
            <Name name={nameOf(member)} angle={angleOf(at)} distance={radius + nodeRadius + 7} isTurned={isCrowded} />
          </g>
        )
      })}
    </svg>
  )
}

interface LineProps {
  readonly kind: Edge['kind']
  readonly from: Point
  readonly to: Point
  /** The control point of a quadratic Bézier curve. */
  readonly control: Point
}

/**
 * A relayed connection bends towards its relay. An IPFS connection bends a little, so that it does not hide the
 * connection of the same pair.
 */
function controlOf(kind: Edge['kind'], from: Point, to: Point, relay: Point | undefined): Point {
  const middle = between(from, to, 0.5)
  const [width, height] = [to.x - from.x, to.y - from.y]
  if (kind !== 'direct' && Math.hypot(width, height) < MIN_LINE_LENGTH) return between(middle, { x: 0, y: 0 }, 0.8)
  if (kind !== 'ipfs') return relay ?? middle

  const inwards = Math.sign(height * middle.x - width * middle.y) || 1
  return { x: middle.x - (inwards * height) / 4, y: middle.y + (inwards * width) / 4 }
}

function Line({ kind, from, to, control }: LineProps): JSX.Element {
  const middle = between(between(from, to, 0.5), control, 0.5)
  return (
    <g class={`edge edge-${kind}`}>
      <path d={`M${from.x} ${from.y}Q${control.x} ${control.y} ${to.x} ${to.y}`} />
      {kind === 'down' && <path class="edge-cross" d={`M${middle.x - 5} ${middle.y - 5}l10 10m0 -10l-10 10`} />}
    </g>
  )
}

function Shape({ kind, x, y, radius }: Point & { readonly kind: NodeKind; readonly radius: number }): JSX.Element {
  return (
    <g transform={`translate(${x} ${y}) scale(${radius / 12})`}>
      {kind === 'failed' ? <rect x="-13" y="-13" width="26" height="26" rx="5" /> : <circle r="11" />}
      {kind === 'failed' && <path class="node-sign" d="M0 -6.5v7M0 6v.1" />}
      {kind === 'leader' && <path class="node-crown" d="M-5.6 4.6h11.2l1-7.4-3.8 2.6L0-5.4-2.8-.2-6.6-2.8z" />}
    </g>
  )
}

interface NameProps {
  readonly name: string
  readonly angle: number
  readonly distance: number
  readonly isTurned: boolean
}

function Name({ name, angle, distance, isTurned }: NameProps): JSX.Element {
  const { x, y } = polar(angle, distance)
  const isLeft = x < -1
  const isCentred = !isTurned && Math.abs(x) < 0.1 * distance
  const side = isLeft ? 'end' : 'start'
  const degrees = isTurned ? (angle * 180) / Math.PI + (isLeft ? 180 : 0) : 0

  return (
    <text
      transform={`translate(${x} ${y + (isCentred ? Math.sign(y) * 6 : 0)}) rotate(${degrees})`}
      text-anchor={isCentred ? 'middle' : side}
      dominant-baseline="central"
    >
      {shortName(name)}
    </text>
  )
}

/** Names often differ only at their end, such as `storage-berlin-07`. */
function shortName(name: string): string {
  const characters = Array.from(name)
  if (characters.length <= MAX_NAME_CHARACTERS) return name
  return `${characters.slice(0, MAX_NAME_CHARACTERS - 6).join('')}…${characters.slice(-4).join('')}`
}

/** Explains only what the picture has. */
function Legend({ status, conditions }: Props): JSX.Element {
  const nodeKinds = conditions.map((condition) => nodeKindOf(condition, status))
  const edgeKinds = edgesOf(status).map(({ kind }) => kind)
  const present = <Kind extends string>(names: Readonly<Record<Kind, string>>, kinds: readonly Kind[]): Kind[] =>
    (Object.keys(names) as Kind[]).filter((kind) => kinds.includes(kind))

  return (
    <ul class="legend row wraps soft small" aria-hidden="true">
      {present(NODE_NAMES, nodeKinds).map((kind) => (
        <li key={kind} class="row">
          <svg class={`node node-${kind}`} width="18" height="18">
            <Shape kind={kind} x={9} y={9} radius={8} />
          </svg>
          {NODE_NAMES[kind]}
        </li>
      ))}
      {present(EDGE_NAMES, edgeKinds).map((kind) => (
        <li key={kind} class="row">
          <svg width="36" height="18">
            <Line kind={kind} from={{ x: 2, y: 9 }} to={{ x: 34, y: 9 }} control={{ x: 18, y: 9 }} />
          </svg>
          {EDGE_NAMES[kind]}
        </li>
      ))}
    </ul>
  )
}

function polar(angle: number, distance: number): Point {
  return { x: Math.cos(angle) * distance, y: Math.sin(angle) * distance }
}

function between(from: Point, to: Point, share: number): Point {
  return { x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share }
}
