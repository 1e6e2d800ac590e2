/**
 * Cuts a file where its content says so (buzhash), at the same offsets as Kubo. So a file that has changed a little
 * still shares most of its blocks with its old version.
 *
 * A block ends where a hash of the last 32 bytes ends with 17 zero bits.
 */
const MIN_BYTES = 128 * 1024
export const BUZHASH_MAX_BYTES = 512 * 1024
const MASK = 2 ** 17 - 1
const WINDOW_BYTES = 32

/**
 * A number for each byte: 256 numbers of 32 bits, little-endian, in base64. They decide where blocks end, so they must
 * be the numbers of Kubo.
 *
 * Source: `bytehash` in `chunker/buzhash.go` of boxo 0.42.1 (https://github.com/ipfs/boxo). Copyright (c) its authors
 * and contributors, licensed under Apache-2.0 OR MIT. `packages/cli/vite.config.ts` puts this notice into the package.
 */
const NUMBERS = numbersOf(
  [
    '1ec2YgubJxCCgYFyFGVS3D0e1C/I+H53hVLugzc2jywanAQvkZffVx8VB5IYSFSbWPbudGDKKCAa2XECfliuJ1/6+ezNcW4jLoo69IAzsQsskVee22yiiXE9',
    'z5/xpm2odvNJnMfsajTuqZTwy+mZ6sYTF7D7z4oI+6BgKWxiSjRGKvJ/pRp6bRZJcWrKVNRBMLglg2P1ZQvK7H9EXurQ+dTT2cF0xV7LAumqVefA7YYznjoN',
    '4cEN5zn2xeMKFEObxQpJxvswQF7VbZeO6mh0qG/vMPil1R7MeE4fYQUZ0d0EOWHyuWdsVsxcWpCkszd7iolTS53Sj2t1FdiqFOQbUefB+jx5oSmA2v4O1AIO',
    'OAf975vcgpAELTF4vJmoAlD/RnbOIZsEzQFPmUMPpcXGw1Bf2rvHXsEOthnbmrmAHgxoKbW5GSQWrgW0QiWdLqSRaPbga7mm1260dye8Vs5i4dWqZkIEt/1g',
    'pTL4Zsr2lZXtPOj+mY0iVSgOvxJZZIlm2q+JB6i6ggJDo2cjsJEUWbGk8S+2OQdBoFVwmymyDi5Sgvwk39MnM2kmeLBp4GIcATFQf66TBfVdJ+vZeLYO4N7M',
    'F1kKZrmXLSAG3SKeIu2/Ncep5m8x1kwux2+i3wYCWlyx1kl72GlFd8kJYV1EE6p1qTW5qZqFEwA4ZZFj+9H9VZLCkTtKeCZM57lATc5jnr58wJ5S5OYvY7MP',
    'ydk4lKiUL2gRRv347cF+JdbjXEexLe5gArD6KnhIniveQLOGyv2CFL+zQf6wEqTUjLmd4FNdr8Ff4lV+OGs0070sobe6J2ic7ov3cVIPOoywkQQVEult8k46',
    'PiO66wnT/+CpoCFZK8o8ibnuiJ6CMyrMcJjQucQjoy6j6yJNrL1MxMg7lwONHjV3MvmfADt4Qje4DnHcISYDfQHtoQp2XEuBaVp/BOOW3pw8qfWGXGGlKjK0',
    'TVMlQuMtLg1LzPzMVyqsCwRtoPA313i8ZvfR8jyVp/WF2t+81bcTUiij6LwYX4/TREIJ21MSV/7up38xQ08yStk5/D+O+rNRn+5LeoLGu3hQA1yfbCj+Aoa2',
    'WiTX92vtipjECvoQ4D9p41/Gy0lXpDflhCtj85/emg9UIDSbjKqzdsRb10tXHa0AkZJN3iFHBRvfJ0aFsVhkZ+e3WE6Q36FXr5czxE29/W0lpvOYOfYzWODx',
    'Js8K4tbZf/VNCzCQkELfibwc0GjjPonPRqBCzBsYjnd2XCZnxKSB6aEdmYKUco9wYq7i5nAYRPy2sOGVJfhFBH+0k1q+9Jxe53HahLCClZ3vNfib4mEfWYVZ',
    'MkMu4y1dD7+PjTgPs5VuW60H306TTg6Z1DxZ4lOQfYVBXA==',
  ].join(''),
)

function numbersOf(base64: string): Uint32Array {
  const bytes = Buffer.from(base64, 'base64')
  return Uint32Array.from({ length: 256 }, (_, byte) => bytes.readUInt32LE(byte * 4))
}

/**
 * The length of the next chunk.
 *
 * @param bytes - as many as a chunk can have, or the rest of the file.
 */
export function buzhashCut(bytes: Uint8Array): number {
  let hash = 0
  for (let at = MIN_BYTES - WINDOW_BYTES; at < Math.min(MIN_BYTES, bytes.length); at += 1) {
    hash = rotated(hash) ^ numberOf(bytes, at)
  }

  for (let end = MIN_BYTES; end < bytes.length; end += 1) {
    if ((hash & MASK) === 0) return end
    hash = rotated(hash) ^ numberOf(bytes, end - WINDOW_BYTES) ^ numberOf(bytes, end)
  }
  return bytes.length
}

function rotated(hash: number): number {
  return (hash << 1) | (hash >>> 31)
}

function numberOf(bytes: Uint8Array, at: number): number {
  return NUMBERS[bytes[at] as number] as number
}
