/**
 * Runs two outside suites against a real peer: `npm run campaign -- conformance --gateway-tests PROGRAM [--spec FILE]`.
 * docs/DIVERGENCE.md explains the arguments and the expected failures.
 */
import { resolve } from 'node:path'

import { parseOptions } from '../../../scripts/usage.ts'
import { addFixtures, GROUPS, runGroup } from '../../compatibility/conformance/gateway.ts'
import { PINNING_CHECKS, runPinningSuite } from '../../compatibility/conformance/pinning-service.ts'
import { SpawnedCluster } from '../../support/processes/spawned-cluster.ts'

const { values } = parseOptions(import.meta.filename, {
  options: { 'gateway-tests': { type: 'string' }, spec: { type: 'string' } },
})
if (values['gateway-tests'] === undefined) {
  console.error('Name the test program of gateway-conformance with --gateway-tests; see docs/DIVERGENCE.md.')
  process.exit(2)
}
const program = resolve(values['gateway-tests'])

// Two checks expect the status 401 without a valid token.
process.env['PINSET_API_REQUIRE_LOGIN'] = 'true'
// A peer that listens only on loopback uses no public routing.
await using cluster = await SpawnedCluster.of(1)
const peer = cluster.peer(1)

// This suite deletes all pins, so it runs before the fixtures are added.
const pinning = await runPinningSuite(peer, values.spec)
console.log(`Pinning Service, with identity CIDs: ${pinning.passed} of ${PINNING_CHECKS}`)
if (pinning.passed !== PINNING_CHECKS) fail('all checks must pass', pinning.output)

await addFixtures(peer, program)
const total = { passed: 0, checks: 0 }
for (const group of GROUPS) {
  const { passed, checks, output } = await runGroup(peer, program, group)
  console.log(`gateway, ${group.name}: ${passed} of ${checks}`)
  if (passed < group.minPassed || checks !== group.checks) {
    fail(`expected at least ${group.minPassed} of ${group.checks}`, output)
  }
  total.passed += passed
  total.checks += checks
}
console.log(`gateway, together: ${total.passed} of ${total.checks}`)

function fail(reason: string, output: string): void {
  console.error(output)
  console.log(`FAILED: ${reason}`)
  process.exitCode = 1
}
