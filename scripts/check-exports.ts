/**
 * Checks that the main entry point of each library exports every type and error that it names, also indirectly:
 * `node scripts/check-exports.ts`. It reads the declarations of the last build.
 */
import { globSync, readFileSync } from 'node:fs'

/**
 * Each library, with the packages in which its names are looked up, in this order. The types for another storage are in
 * `@pinset/storage`.
 */
const LIBRARIES = {
  replica: ['replica', 'interface'],
  consensus: ['consensus', 'replica', 'interface'],
}
/** A declaration with its doc comment. It ends before the next line that begins a statement or a comment. */
const DECLARATION =
  /^(?:\/\*\*(?:(?!\*\/)[^])*\*\/\n)?(?:export )?(?:declare )?(?:abstract )?(?:interface|type|class|function) (\w+)[^]*?(?=^[a-z]|^\/[/*](?!.*\n *\|)|(?![^]))/gmu

const problems = Object.entries(LIBRARIES).flatMap(([library, packages]) => findMissing(library, packages))
if (problems.length > 0) {
  process.stderr.write(`${problems.join('\n')}\n`)
  process.exit(1)
}
process.stdout.write('exports: the libraries export all types and errors that they name\n')

function findMissing(library: string, packages: readonly string[]): string[] {
  const declarations = new Map(packages.toReversed().flatMap(readDeclarations))
  const exported = readExports(library)
  const missing: string[] = []

  const reached = new Set(exported)
  for (const user of reached) {
    for (const name of namesIn(declarations.get(user) ?? '')) {
      if (!declarations.has(name) || reached.has(name)) continue

      reached.add(name)
      missing.push(`packages/${library}/src/index.ts: export ${name}, which ${user} names`)
    }
  }
  return missing
}

function readDeclarations(name: string): (readonly [name: string, text: string])[] {
  return globSync(`packages/${name}/src/**/*.ts`).flatMap((source) => {
    const text = readFileSync(source.replace('src', 'dist').replace(/ts$/u, 'd.ts'), 'utf8')
    return Array.from(text.matchAll(DECLARATION), ([declaration, declared = '']) => [declared, declaration] as const)
  })
}

function readExports(library: string): string[] {
  const text = readFileSync(`packages/${library}/src/index.ts`, 'utf8')
  const lists = Array.from(text.matchAll(/^export (?:type )?\{([^}]*)\}/gmu), ([, list]) => list)
  return lists.join().match(/\w+/gu) ?? []
}

/**
 * The types in the code, and the errors in its `@throws` tags. Programs call no constructor of a node, and `Pick` only
 * borrows some fields.
 */
function namesIn(declaration: string): string[] {
  const code = declaration.replaceAll(/\/\*[^]*?\*\/|^ *constructor\(.*|Pick<\w+/gmu, '')
  return [...(code.match(/\b[A-Z]\w+/gu) ?? []), ...(declaration.match(/(?<=@throws \{)\w+/gu) ?? [])]
}
