import { createRequire } from 'node:module';
import type * as Swc from '@swc/core';
import type { Patch } from '../mutants/mutant.ts';

// The parser has a native binary, so it must stay out of the simulator's bundle.
const { parseSync } = createRequire(import.meta.url)('@swc/core') as typeof Swc;

const ADVICE = 'Update the patch in apps/simulator/src/mutants.';

/** Applies a patch to the text of its file. Throws unless the patch matches exactly once. */
export function applyPatch(source: string, { file, within, find, replace }: Patch): string {
  const [before, searched, after] =
    within === undefined ? ['', source, ''] : splitAtFunction(source, within, file);
  const parts = searched.split(find);
  if (parts.length === 2) return before + parts.join(replace) + after;
  const place = within === undefined ? file : `function "${within}" of ${file}`;
  const hint =
    within === undefined && parts.length > 2 ? ' It can name a function in "within".' : '';
  throw new Error(
    `The fragment "${find}" must appear exactly once in ${place}, but appears ${parts.length - 1} times. ${ADVICE}${hint}`,
  );
}

/** Returns the text before a function, the function itself, and the text after it. */
function splitAtFunction(source: string, name: string, file: string): [string, string, string] {
  const all = [...listFunctions(parseSync(source, { syntax: 'typescript', target: 'esnext' }), [])];
  const exact = all.filter(({ path }) => path === name);
  const matches = exact.length > 0 ? exact : all.filter(({ path }) => path.endsWith(`.${name}`));
  const [match] = matches;
  if (match === undefined) throw new Error(`${file} has no function "${name}". ${ADVICE}`);
  if (matches.length > 1)
    throw new Error(
      `${file} has several functions "${name}": ${matches.map(({ path }) => path).join(', ')}. ${ADVICE}`,
    );
  // The parser counts UTF-8 bytes, starting at 1.
  const [bytes, start, end] = [Buffer.from(source), match.span.start - 1, match.span.end - 1];
  return [
    bytes.toString('utf8', 0, start),
    bytes.toString('utf8', start, end),
    bytes.toString('utf8', end),
  ];
}

/** The fields in which the various kinds of syntax nodes keep their name and their function. */
interface SyntaxNode {
  readonly type?: string;
  readonly span?: Swc.Span;
  readonly identifier?: SyntaxNode | null;
  readonly id?: SyntaxNode;
  readonly key?: SyntaxNode;
  readonly init?: SyntaxNode | null;
  readonly value?: SyntaxNode | string | null;
  readonly function?: SyntaxNode;
  readonly body?: unknown;
}

/** Yields the named functions below a node. A path joins the names of the enclosing declarations with dots. */
function* listFunctions(
  node: unknown,
  outer: readonly string[],
): Generator<{ path: string; span: Swc.Span }> {
  if (typeof node !== 'object' || node === null) return;
  const name = readName(node);
  const names = name === undefined ? outer : [...outer, name];
  const span = name === undefined ? undefined : findFunctionSpan(node);
  if (span !== undefined) yield { path: names.join('.'), span };
  for (const child of Object.values(node)) yield* listFunctions(child, names);
}

function readName({ identifier, id, key }: SyntaxNode): string | undefined {
  const { type, value } = identifier ?? id ?? key ?? {};
  if (typeof value !== 'string') return undefined;
  return type === 'PrivateName' ? `#${value}` : value;
}

/** Returns the position of a declaration if it defines a function. An overload has no body, so it does not count. */
function findFunctionSpan(node: SyntaxNode): Swc.Span | undefined {
  const defined = node.function ?? node.init ?? node.value ?? node;
  if (typeof defined !== 'object' || !defined.body) return undefined;
  const isFunction =
    'params' in defined || ['GetterProperty', 'SetterProperty'].includes(node.type ?? '');
  return isFunction ? (node.span ?? defined.span) : undefined;
}
