/**
 * The rules of our style that oxlint and oxfmt lack. `.oxlintrc.json` loads them, and `npm run fix` applies their
 * fixes.
 */
import type { RuleTester } from 'oxlint/plugins-dev'

type Rule = Parameters<RuleTester['run']>[1]

/** The same as `printWidth` in `.oxfmtrc.json`. */
const MAX_COLUMNS = 120
const CONTROL = ':matches(IfStatement, ForStatement, ForInStatement, ForOfStatement, WhileStatement, DoWhileStatement)'
/** A block tag that follows other text on its line. */
const LATE_TAG = /(?<=[^\s*]) +(?=@(?:param|returns|throws|default|see|example|deprecated)\s)/gu
/** Tools read these comments, and expect one line. */
const DIRECTIVE = /^\s*(?:oxlint-|oxfmt-|@ts-|\/ <reference)/u

/** The rule `curly` covers bodies that wrap. */
const bracesAroundNested: Rule = {
  meta: { fixable: 'code' },
  create: (context) => ({
    [`${CONTROL} > ${CONTROL}:not(IfStatement.alternate)`](node) {
      context.report({
        node,
        message: 'Put braces around a nested statement.',
        fix: (fixer) => fixer.replaceText(node, `{ ${context.sourceCode.getText(node)} }`),
      })
    },
  }),
}

const noAssignmentAsValue: Rule = {
  create: (context) => ({
    AssignmentExpression(node) {
      const outermost = node.parent.type === 'SequenceExpression' ? node.parent : node
      const { parent } = outermost
      const isInLoopHead = parent.type === 'ForStatement' && parent.test !== outermost
      if (parent.type === 'ExpressionStatement' || isInLoopHead) return

      context.report({ node, message: 'Write this assignment as a statement of its own.' })
    },
  }),
}

const docTagOnOwnLine: Rule = {
  meta: { fixable: 'whitespace' },
  create: (context) => ({
    Program() {
      for (const comment of context.sourceCode.getAllComments()) {
        const text = context.sourceCode.getText(comment)
        const fixed = text.replaceAll(LATE_TAG, '\n * ')
        if (!text.startsWith('/**') || fixed === text) continue

        context.report({
          node: comment,
          message: 'Put each tag on its own line.',
          fix: (fixer) => fixer.replaceText(comment, fixed),
        })
      }
    },
  }),
}

/** The formatter wraps the text of a doc comment, but does not count the marks around a single line. */
const wrapDocComments: Rule = {
  meta: { fixable: 'whitespace' },
  create: (context) => ({
    Program() {
      for (const comment of context.sourceCode.getAllComments()) {
        const { type, value, loc } = comment
        if (type !== 'Block' || !value.startsWith('*') || loc.end.column <= MAX_COLUMNS) continue

        context.report({
          node: comment,
          message: `Wrap this comment at ${MAX_COLUMNS} columns.`,
          fix: (fixer) => fixer.replaceText(comment, `/**\n ${value.trim()}\n */`),
        })
      }
    },
  }),
}

/** The formatter wraps only doc comments. A comment that is too long for the end of a line moves above this line. */
const wrapLineComments: Rule = {
  meta: { fixable: 'whitespace' },
  create: (context) => ({
    Program() {
      for (const comment of context.sourceCode.getAllComments()) {
        const { type, value, loc, range } = comment
        if (type !== 'Line' || loc.end.column <= MAX_COLUMNS || DIRECTIVE.test(value)) continue

        const line = context.sourceCode.lines[loc.start.line - 1] ?? ''
        const code = line.slice(0, loc.start.column).trimEnd()
        const indent = ' '.repeat(line.search(/\S/u))
        const fixed = [...wrap(value, `${indent}//`), code].join('\n').trimEnd()
        if (fixed === line) continue

        context.report({
          node: comment,
          message: `Wrap this comment at ${MAX_COLUMNS} columns.`,
          fix: (fixer) => fixer.replaceTextRange([range[0] - loc.start.column, range[1]], fixed),
        })
      }
    },
  }),
}

function wrap(text: string, prefix: string): string[] {
  const lines: string[] = []
  let line = prefix
  for (const word of text.trim().split(' ')) {
    if (line !== prefix && `${line} ${word}`.length > MAX_COLUMNS) {
      lines.push(line)
      line = prefix
    }
    line += ` ${word}`
  }
  return [...lines, line]
}

export default {
  meta: { name: 'style' },
  rules: {
    'braces-around-nested': bracesAroundNested,
    'doc-tag-on-own-line': docTagOnOwnLine,
    'no-assignment-as-value': noAssignmentAsValue,
    'wrap-doc-comments': wrapDocComments,
    'wrap-line-comments': wrapLineComments,
  },
}
