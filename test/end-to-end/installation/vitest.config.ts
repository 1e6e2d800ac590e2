/** These tests take more than a minute, so `npm test` leaves them out. Run them with `npm run test:installation`. */
import { defineConfig } from 'vitest/config'

export default defineConfig({
  test: { include: ['test/end-to-end/installation/*.test.ts'], testTimeout: 180_000, hookTimeout: 600_000 },
})
