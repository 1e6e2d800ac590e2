/** Puts the types of `import … from 'pinset'` into one file. `npm pack` runs this after the build. */
import { dts } from 'rolldown-plugin-dts'
import { defineConfig } from 'vite'

export default defineConfig({
  root: import.meta.dirname,
  oxc: false,
  ssr: { noExternal: true, resolve: { conditions: ['types', 'import', 'default'] } },
  build: {
    ssr: true,
    outDir: 'bundle',
    emptyOutDir: false,
    rolldownOptions: {
      input: { peer: 'dist/peer.d.ts' },
      // The public types do not use zod, but the plugin would read all of its types and warn about each file.
      external: [/^zod(\/|$)/u],
      output: { entryFileNames: '[name].js' },
      checks: { pluginTimings: false },
    },
    reportCompressedSize: false,
  },
  plugins: [dts({ dtsOnly: true, generator: 'oxc', sourcemap: false, tsconfig: false })],
  logLevel: 'warn',
})
