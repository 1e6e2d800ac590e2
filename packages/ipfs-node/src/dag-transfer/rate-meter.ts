/** An exponential moving average over about one second. */
export class RateMeter {
  /** The highest rate so far. */
  peakBytesPerSecond = 0
  #bytes = 0
  #atMs = 0

  get bytesPerSecond(): number {
    return this.#bytes * Math.exp((this.#atMs - performance.now()) / 1000)
  }

  add(bytes: number): void {
    this.#bytes = this.bytesPerSecond + bytes
    this.#atMs = performance.now()
    this.peakBytesPerSecond = Math.max(this.peakBytesPerSecond, this.#bytes)
  }
}
