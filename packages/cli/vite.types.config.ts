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
      // The public types use neither zod nor the generated messages, but the plugin would read their types and warn.
      external: [/^zod(\/|$)/u, /\/generated\/messages\./u],
      output: { entryFileNames: '[name].js' },
      // A warning means that a type may be missing in the package.
      onwarn({ message }) {
        throw new Error(message)
      },
      checks: { pluginTimings: false },
    },
    reportCompressedSize: false,
  },
  plugins: [dts({ dtsOnly: true, generator: 'oxc', sourcemap: false, tsconfig: false })],
  logLevel: 'warn',
})
