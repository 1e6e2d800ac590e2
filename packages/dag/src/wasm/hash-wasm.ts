/** A module of its own, so that the bundle has only these three functions, and loads them at their first use. */
export { createBLAKE2b, createBLAKE3, createKeccak } from 'hash-wasm'
