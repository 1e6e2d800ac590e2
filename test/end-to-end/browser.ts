/** What the tests of the web page share. */
import axe from 'axe-core'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'

/** Checks the page with the rules of WCAG 2.2, such as contrast and names of controls. */
export async function expectAccessible(page: Page): Promise<void> {
  // While a text fades in, its contrast is too low.
  await page.emulateMedia({ reducedMotion: 'reduce' })
  await page.evaluate(axe.source)
  const found = (await page.evaluate('axe.run()')) as axe.AxeResults
  expect(found.passes.length).toBeGreaterThan(10)
  expect(found.violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html)])).toEqual([])
}
