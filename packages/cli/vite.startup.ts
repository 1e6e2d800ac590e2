/** Parts of the build that make each command start sooner. `npm run bench -- command` measures them. */
import { build, type Plugin, type Rolldown, type UserConfig } from 'vite'

/** Most commands call no function of these modules. */
const RARE_BUILTIN = /^node:(?:child_process|crypto|readline\/promises|v8|zlib)$/u
const BUILTIN_IMPORT = /^import ([\w$]+)?(?:, )?(?:\{ (.*) \})? from "(node:[\w/]+)";$/gmu

/**
 * An `import` of a module of Node.js loads all its optional parts, such as a web client for `node:http`.
 * `getBuiltinModule` does not.
 */
export const plainBuiltins: Plugin = {
  name: 'pinset:plain-builtins',
  renderChunk: (code, chunk) =>
    code.replaceAll(BUILTIN_IMPORT, (_line, whole: string | undefined, names: string | undefined, id: string) => {
      const module = `globalThis.process.getBuiltinModule("${id}")`
      const isRare = ['pinset', 'client', 'base'].includes(chunk.name) && RARE_BUILTIN.test(id)
      const variables = (names?.split(', ') ?? []).map((text) => {
        const [name = '', local = name] = text.split(' as ')
        const isLazy = isRare && /^(?:create|get|random|set)/u.test(name)
        return isLazy ? `${local} = (...args) => ${module}.${name}(...args)` : `${local} = ${module}.${name}`
      })
      const value = isRare ? `new Proxy({}, { get: (_, name) => ${module}[name] })` : module
      if (whole !== undefined) variables.push(`${whole} = ${value}`)
      return `var ${variables.join(', ')};`
    }),
}

/**
 * The bundler spreads the code that every command loads over 30 files, and each file costs Node.js a millisecond. A
 * trial build finds this code. It goes into two chunks, so that the IPFS node still loads only its own part.
 */
export async function findStartupGroups(config: UserConfig): Promise<Rolldown.CodeSplittingGroup[]> {
  const trial = { ...config, configFile: false, build: { ...config.build, write: false, license: false } } as const
  const { output } = (await build(trial)) as Rolldown.RolldownOutput
  const chunks = new Map(output.filter((file) => file.type === 'chunk').map((chunk) => [chunk.fileName, chunk]))
  const importedBy = (entry: string): Set<string> => {
    const files = new Set(chunks.get(entry)?.imports)
    for (const file of files) {
      for (const next of chunks.get(file)?.imports ?? []) files.add(next)
    }
    return new Set([...files].flatMap((file) => chunks.get(file)?.moduleIds ?? []))
  }
  const [command, node] = [importedBy('pinset.js'), importedBy('main.js')]
  return [
    { name: 'base', test: (id) => command.has(id) && node.has(id) },
    { name: 'client', test: (id) => command.has(id) && !node.has(id) },
  ]
}
