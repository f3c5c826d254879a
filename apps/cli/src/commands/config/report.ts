import { describeCascade, sumCascades } from '@rrmq/contract/internal';
import { tryWrite } from '../../io.ts';
import { formatContents } from '../../message-content.ts';
import type { Session } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { type Colors, colorsOf, onOneLine } from '../../terminal/text.ts';
import { type Action, type Change, actionOf } from './plan.ts';
import {
  type Fields,
  type Kind,
  type Resource,
  isFields,
  isManaged,
  isSame,
  labelOf,
} from './resources.ts';

/** What became of a change. With `unknown`, the request may or may not have taken effect. */
export type Status = 'planned' | 'applied' | 'failed' | 'unknown' | 'skipped';

/** The machine-readable form of a change. */
interface ChangeRecord {
  readonly status: Status;
  readonly action: Action;
  readonly kind: Kind;
  readonly name: string;
  readonly source: string | undefined;
  readonly before: Fields | undefined;
  readonly after: Fields | undefined;
  readonly messages: number | undefined;
}

const columns: readonly Column<ChangeRecord>[] = [
  field('status'),
  field('action'),
  field('kind'),
  field('name'),
  { title: 'source', text: ({ source }) => source ?? '-' },
];

/** Writes one record for each change. */
export function writeRecords(
  { output }: Session,
  changes: readonly Change[],
  statusOf: (index: number) => Status,
): Promise<void> {
  const records = changes.map((change, index): ChangeRecord => {
    const { kind, name, source, before, after, messages } = change;
    const head = { status: statusOf(index), action: actionOf(change), kind, name, source };
    return { ...head, before: before?.fields, after, messages, ...sumCascades([change]) };
  });
  return output.records(records, columns);
}

/** Describes a change in a few words, such as `delete topic "orders" and its 3 messages`. */
export function describe(change: Change): string {
  const { messages, before, after } = change;
  const loss =
    messages === undefined
      ? ''
      : ` and its ${formatContents(messages, before?.info?.stats.completed)}`;
  const [from, to] = [before?.fields['topic'], after?.['topic']];
  if (change.kind === 'schedule' && from !== undefined && to !== undefined && from !== to)
    return `move ${labelOf(change)} from topic ${JSON.stringify(from)} to ${JSON.stringify(to)}`;
  const cascade = describeCascade(change, 'preview').join(' ');
  if (before && after && !isManaged(before) && isManaged({ fields: after }))
    return `adopt ${labelOf(change)}`;
  return `${actionOf(change)} ${labelOf(change)}${loss}${cascade && ` (${cascade})`}`;
}

/** Lists what `--prune` spares. The list goes to standard error, so that an empty output still means no changes. */
export async function writeLeftAlone(
  { io }: Session,
  resources: readonly Resource[],
): Promise<void> {
  const lines = resources.map((each) => {
    const reason = each.kind === 'topic' ? 'is still in use' : 'no file manages';
    return `${onOneLine(`Left alone: ${labelOf(each)}, which ${reason}.`)}\n`;
  });
  if (lines.length > 0) await tryWrite(io.stderr, lines.toSorted().join(''));
}

/** Writes the changes as a diff. */
export function writeDiff({ io, output }: Session, changes: readonly Change[]): Promise<void> {
  const colors = colorsOf(io);
  const lines = changes.flatMap((change) => {
    const action = actionOf(change);
    const details =
      action === 'delete' ? [] : fieldLines(change.before?.fields ?? {}, change.after, '');
    return [`${SIGNS[action]} ${describe(change)}`, ...details];
  });
  return output.text(lines.map((line) => `${painted(onOneLine(line), colors)}\n`).join(''));
}

const SIGNS: Readonly<Record<Action, string>> = { create: '+', update: '~', delete: '-' };

function painted(line: string, colors: Colors): string {
  if (line.startsWith('~')) return colors.yellow(line);
  return line.startsWith('+') ? colors.green(line) : colors.red(line);
}

/** Returns a line for the old and the new value of each field that differs. A missing line stands for the default. */
function fieldLines(before: unknown, after: unknown, path: string): string[] {
  if (isSame(before, after)) return [];
  const [old, next] = [before, after].map((each) => (each === undefined ? {} : each));
  // The order of a body's keys matters, so a body is compared as a whole.
  if (isFields(old) && isFields(next) && path !== 'message.body') {
    const [was, is] = [new Map(Object.entries(old)), new Map(Object.entries(next))];
    const lines = [...new Set([...was.keys(), ...is.keys()])].flatMap((name) =>
      fieldLines(was.get(name), is.get(name), path === '' ? name : `${path}.${name}`),
    );
    if (lines.length > 0 || path === '') return lines;
  }
  const line = (sign: string, value: unknown): string[] =>
    value === undefined ? [] : [`${sign}     ${path}: ${JSON.stringify(value)}`];
  return [...line('-', before), ...line('+', after)];
}
