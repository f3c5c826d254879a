import { Document, Scalar, visit } from 'yaml';
import { Failure } from '../../failure.ts';
import { serializeJson } from '../../json-output.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import type { Context } from '../../session.ts';
import { capitalize, warn } from '../../terminal/text.ts';
import { formatQuantity } from '../../units.ts';
import { byCodeUnit } from './canonical.ts';
import { readCluster } from './cluster-state.ts';
import { DAMAGED_TEXT, findExcess } from './document.ts';
import { fileSchema } from './file-schema.ts';
import {
  FILE_BYTES_MAX,
  type Kind,
  type Resource,
  type Resources,
  describeUnknown,
  isDeclarable,
  labelOf,
  ofKind,
  referencesOf,
  topicLabel,
} from './resources.ts';
import { AMBIGUOUS_TEXT } from './shape.ts';

export function printSchema({ output }: Context): Promise<void> {
  return output.text(`${serializeJson(fileSchema, { indent: 2 })}\n`);
}

export async function exportConfig({ io, output, connect }: Context): Promise<void> {
  const resources = await readCluster(connect(EXACT_BODIES));
  const config = configOf(resources);
  const text = output.isJson ? serializeJson(config, { indent: 2 }) : yamlOf(config);
  await (output.isJson ? output.object(config, [], []) : output.text(text));
  for (const warning of warningsOf(resources)) warn(io, warning);
  if (Buffer.byteLength(text) > FILE_BYTES_MAX || findExcess(text) !== undefined)
    warn(io, 'The export is too large for `rrmq apply`. Split it before you apply it.');
  const unknown = [...resources.values()].flatMap((each) => describeUnknown(each) ?? []);
  if (unknown.length > 0)
    throw new Failure(unknown, 'The export lacks these settings. Upgrade rrmq, and export again.');
}

function configOf(resources: Resources): object {
  const sorted = (kind: Kind): Resource[] =>
    ofKind(resources, kind)
      .filter(isDeclarable)
      .toSorted((a, b) => byCodeUnit(a.source ?? '', b.source ?? '') || byCodeUnit(a.name, b.name));
  const byName = (kind: Kind): object =>
    Object.fromEntries(sorted(kind).map(({ name, fields }) => [name, fields]));
  const subscriptions = sorted('subscription').map(({ source, name, fields }) => ({
    source,
    topic: name,
    ...fields,
  }));
  return { topics: byName('topic'), subscriptions, schedules: byName('schedule') };
}

function warningsOf(resources: Resources): string[] {
  const all = [...resources.values()];
  const warnings = all.flatMap((resource) =>
    referencesOf(resource)
      .filter(([, topic]) => isDeclarable(resource) && !resources.has(topicLabel(topic)))
      .map(
        ([, topic]) =>
          `${capitalize(labelOf(resource))} refers to ${topicLabel(topic)}, which is not in the export.`,
      ),
  );
  const finished = all.filter(({ isFinished }) => isFinished).length;
  if (finished > 0)
    warnings.push(`The export omits ${formatQuantity(finished, 'finished one-off schedule')}.`);
  const periodic = all.filter(({ isPeriodic }) => isPeriodic).length;
  if (periodic > 0)
    warnings.push(
      `The export omits ${formatQuantity(periodic, 'schedule')} that workers store for their periodic tasks.`,
    );
  return warnings;
}

/** Matches characters that could control a terminal, or that some YAML parsers reject or read as line breaks. */
const UNPRINTABLE = /[^\P{Cc}\n]|[\p{Bidi_Control}\u2028\u2029\ufeff\ufffe\uffff]/gu;

/** Formats a value as YAML that parsers of both YAML 1.1 and YAML 1.2 read in the same way. */
export function yamlOf(config: object): string {
  const document = new Document(config, { aliasDuplicateObjects: false, compat: 'yaml-1.1' });
  visit(document, {
    Scalar(_key, node) {
      if (typeof node.value === 'string' && needsQuotes(node.value))
        node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  const text = document.toString({ lineWidth: 0, blockQuote: 'literal', doubleQuotedAsJSON: true });
  const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${text.replaceAll(UNPRINTABLE, escape)}...\n`;
}

function needsQuotes(text: string): boolean {
  if (text.search(UNPRINTABLE) !== -1) return true;
  // Lines are written as a block, unless an editor that trims whitespace would change them.
  if (text.includes('\n')) return /^\s|[^\S\n](?:\n|$)|\n\n$/.test(text);
  return text === '<<' || text === '=' || AMBIGUOUS_TEXT.test(text) || DAMAGED_TEXT.test(text);
}
