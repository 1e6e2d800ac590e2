/**
 * Runs outside clients and suites against a real peer: `npm run campaign -- conformance [--gateway-tests PROGRAM]
 * [--spec FILE]`. Without `--gateway-tests`, only the clients run. They need Kubo, Python and Go. docs/DIVERGENCE.md
 * explains the arguments and the expected failures.
 */
import { resolve } from 'node:path'

import { parseOptions } from '../../../scripts/usage.ts'
import { compareClients, installClients } from '../../compatibility/conformance/clients.ts'
import { addFixtures, GROUPS, runGroup } from '../../compatibility/conformance/gateway.ts'
import { PINNING_CHECKS, runPinningSuite } from '../../compatibility/conformance/pinning-service.ts'
import { hasKubo } from '../../support/kubo/test-kubo.ts'
import { SpawnedCluster } from '../../support/processes/spawned-cluster.ts'
import { hasTools } from '../../support/tools.ts'

const { values } = parseOptions(import.meta.filename, {
  options: { 'gateway-tests': { type: 'string' }, spec: { type: 'string' } },
})

if (hasKubo && hasTools('python3', 'go')) await runClients()
else fail('the clients cannot run', 'Install the missing program.')

if (values['gateway-tests'] === undefined) {
  console.log('The suites for gateways and pinning services: skipped, name the test program with --gateway-tests')
} else {
  await runSuites(resolve(values['gateway-tests']))
}

async function runClients(): Promise<void> {
  for await (const { client, checks, failures } of compareClients(await installClients())) {
    console.log(`${client}: ${checks - failures.length} of ${checks}`)
    if (failures.length > 0) fail('each check must have the same result as with Kubo', failures.join('\n\n'))
  }
}

async function runSuites(program: string): Promise<void> {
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
}

function fail(reason: string, output: string): void {
  console.error(output)
  console.log(`FAILED: ${reason}`)
  process.exitCode = 1
}
