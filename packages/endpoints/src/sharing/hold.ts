import { EMPTY, post } from '../declare.ts'

/** The endpoint that ends the hold of a restored or recovered cluster. */
export const HOLD_ROUTES = {
  resume: post('/cluster/resume', {
    summary: 'End the hold after a restore or a recovery, so that outsiders and followers are served again',
    scope: 'admin',
    response: EMPTY,
  }),
}
