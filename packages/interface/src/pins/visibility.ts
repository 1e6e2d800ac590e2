/** `private`: only members get the content and learn its CIDs. `public`: every IPFS node may. */
export type Visibility = 'private' | 'public'
