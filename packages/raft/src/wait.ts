/** A slow advance is forgotten after four times its duration. */
const FADING_PER_TICK = 1 / 4

/** Measures how long a node has had work without advancing, such as a write that does not end. */
export class Wait {
  /** Since the last advance. */
  ticks = 0
  /** How long recent advances took at most. The last one alone says little: one write ends many waits at once. */
  usualTicks = 0

  /** @param stalledTicks - such a long wait was a fault, and says nothing about the next one. */
  tick(hasWork: boolean, stalledTicks: number): void {
    this.ticks = hasWork ? this.ticks + 1 : 0
    this.usualTicks = this.usualTicks >= stalledTicks ? 0 : Math.max(0, this.usualTicks - FADING_PER_TICK)
  }

  advanced(): void {
    this.usualTicks = Math.max(this.usualTicks, this.ticks)
    this.ticks = 0
  }
}
