// Finds the former rules in the queue's source code: its version checks, and its writes to the former byte budget.
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { FEATURES, type Feature } from '@rrmq/contract/features';
import { VERSION_MAX } from '@rrmq/queue';
import { type Expression, type Span, parseSync } from '@swc/core';
import { ROOT } from './queue-build.ts';

export const SOURCES: string = join(ROOT, 'packages/queue/src');

/** An expression that selects or implements a former rule. */
export interface Rule {
  /** The enclosing function and the feature, as in `makeRoom: scheduleEviction`. Moving a function keeps this name. */
  readonly name: string;
  readonly file: string;
  /** The byte offsets of the expression in its file. */
  readonly start: number;
  readonly end: number;
  /** The value of the expression that disables the rule. */
  readonly disabledValue: boolean | 0;
  /** The first cluster version that does not have the rule. */
  readonly endsAt: number;
}

type Site = Pick<Rule, 'disabledValue' | 'endsAt'> & {
  readonly label: string;
  readonly span: Span;
};

type ReadText = (node: object) => string;

const VERSION_CONSTANT = /\b(?:UNRECORDED_VERSION_MAX|VERSION_MAX|FEATURES)\b/;

const isFeature = (name: string): name is Feature => Object.hasOwn(FEATURES, name);

const toBudgetWrite = (amount: object): Site => ({
  label: 'budget write',
  span: (amount as { span: Span }).span,
  disabledValue: 0,
  endsAt: FEATURES.chargedCopies,
});

/** Recognizes `has(cluster, feature)`, a comparison with a version constant, and the amount of a budget write. */
function toSite(node: Expression, read: ReadText): Site | undefined {
  if (node.type === 'CallExpression') {
    const callee = read(node.callee);
    const [first, second] = node.arguments.map(({ expression }) => expression);
    if (first !== undefined && /\bformer\??\.count\w+$/.test(callee)) return toBudgetWrite(first);
    if (callee !== 'has' || second === undefined) return undefined;
    const label = second.type === 'StringLiteral' ? second.value : 'any feature';
    const endsAt = isFeature(label) ? FEATURES[label] : VERSION_MAX;
    return { label, span: node.span, disabledValue: true, endsAt };
  }
  if (node.type !== 'BinaryExpression' || !/^[<>]=?$/.test(node.operator)) return undefined;
  if (!VERSION_CONSTANT.test(read(node))) return undefined;
  // The comparison gets the result that it has in a cluster whose version is higher than any other.
  const isClusterLeft = !VERSION_CONSTANT.test(read(node.left)) && !read(node.right).includes('(');
  return {
    label: 'version comparison',
    span: node.span,
    disabledValue: isClusterLeft === node.operator.startsWith('>'),
    endsAt: read(node.right) === 'UNRECORDED_VERSION_MAX' ? FEATURES.recordedVersion : VERSION_MAX,
  };
}

/** The fields in which the various kinds of declarations keep their name. */
interface Declaration {
  readonly type?: string;
  readonly identifier?: { readonly value?: string } | null;
  readonly id?: { readonly value?: string };
  readonly key?: { readonly type?: string; readonly value?: string };
}

/** Returns the name of a top-level declaration, followed by that of a member if the declaration is a class. */
function extendScope(scope: string, { type = '', identifier, id, key }: Declaration): string {
  if (scope === '') return (identifier ?? id)?.value ?? '';
  if (!/^(?:Constructor|(?:Class|Private)(?:Method|Property))$/.test(type)) return scope;
  return `${scope}.${key?.type === 'PrivateName' ? '#' : ''}${key?.value}`;
}

function* listSites(node: unknown, outer: string, read: ReadText): Generator<[string, Site]> {
  if (typeof node !== 'object' || node === null) return;
  const scope = extendScope(outer, node);
  const site = toSite(node as Expression, read);
  if (site !== undefined) yield [`${scope}: ${site.label}`, site];
  for (const child of Object.values(node)) yield* listSites(child, scope, read);
}

/** Returns the rules in the text of a file. A repeated name gets a number, as in `encodeMeta: version comparison 2`. */
export function findRulesIn(file: string, source: string): Rule[] {
  const bytes = Buffer.from(source);
  // The parser counts UTF-8 bytes, starting at 1.
  const read: ReadText = (node) => {
    const { start, end } = (node as { span: Span }).span;
    return bytes.toString('utf8', start - 1, end - 1);
  };
  const counts = new Map<string, number>();
  const program = parseSync(source, { syntax: 'typescript', target: 'esnext' });
  return Array.from(listSites(program, '', read), ([name, { span, disabledValue, endsAt }]) => {
    const count = (counts.get(name) ?? 0) + 1;
    counts.set(name, count);
    const place = { file, start: span.start - 1, end: span.end - 1 };
    return { name: count === 1 ? name : `${name} ${count}`, ...place, disabledValue, endsAt };
  });
}

/** Returns the text of each source file of the queue. */
export function readSources(): Map<string, string> {
  const files = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => join(SOURCES, name));
  return new Map(files.toSorted().map((file) => [file, readFileSync(file, 'utf8')]));
}

export const findRules = (sources: ReadonlyMap<string, string>): Rule[] =>
  [...sources]
    .filter(([, source]) => /features'|VERSION_MAX|budget\b/.test(source))
    .flatMap(([file, source]) => findRulesIn(file, source));
