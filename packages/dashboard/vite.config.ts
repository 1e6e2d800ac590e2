/**
 * Builds the page into `dist/site`. The other packages are compiled from their sources, so the order of the builds does
 * not matter.
 */
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  // Relative addresses also work below a path of a reverse proxy.
  base: './',
  resolve: { conditions: ['pinset-source', 'module', 'browser', 'production'] },
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  build: {
    outDir: 'dist/site',
    target: 'es2022',
    // A file inside the style sheet would need an exception in the Content-Security-Policy.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    license: { fileName: 'licenses.json' },
    reportCompressedSize: false,
  },
  logLevel: 'warn',
})
