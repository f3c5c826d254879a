// Says which parts of the HTTP API only our own SDKs and the CLI need. The internals describe
// those parts, so that the reference shows what an application needs.
import type { Place } from '../../packages/contract/src/openapi/specification.ts';
import { type Row, type Schemas, bodyRows, isInside } from './markdown.ts';

export const SDK_OPERATIONS =
  /^(?:cancelBatch|publishFlowBatch|recordStepBatch|getStepChanges|resumeJob|addChildren|getOutputChecksums)$/;

interface Selection {
  /** The first words of each paragraph. */
  readonly paragraphs: readonly string[];
  /** Body fields. A name also selects the fields inside it. */
  readonly fields: readonly string[];
  /** The sentence that replaces them. Its words in brackets become the link. */
  readonly pointer: string;
}

const SELECTIONS: Readonly<Record<string, Selection>> = {
  publishMessages: {
    paragraphs: ['**Binary encoding.**', 'To find out whether a node supports this encoding'],
    fields: ['recovered'],
    pointer: 'The SDKs and the CLI also use [a binary encoding and the field `recovered`].',
  },
  receive: {
    paragraphs: [
      '**Prefetching.**',
      '**Crashes.**',
      '**Several consumers.**',
      '**Held requests.**',
      '**Binary encoding.**',
      '**Compact response.**',
      '**Raw bodies.**',
    ],
    fields: ['tasks'],
    pointer:
      'The SDKs also use [prefetching, held requests, compact responses, a binary encoding and the field `tasks`].',
  },
  ack: {
    paragraphs: [],
    fields: ['resultTypes', 'typesRequired', 'droppedResult'],
    pointer: 'The SDKs also send [`resultTypes`, `typesRequired` and `droppedResult`].',
  },
  recordSteps: {
    paragraphs: [
      'A retrying `run` whose name starts with',
      'The `error.data.difference` of',
      'The bulk action `accept`',
    ],
    fields: [
      'steps[].after',
      'steps[].within',
      'steps[].behind',
      'steps[].guarded',
      'steps[].rank',
      'steps[].started',
      'steps[].reopen',
      'steps[].children',
      'steps[].thrownAfter',
      'steps[].resultTypes',
      'steps[].typesRequired',
      'steps[].droppedResult',
      'steps[].answered',
      'steps[].unrelated',
      'steps[].invalid',
      'steps[].closed',
      'addChildren',
      'awaitRoom',
      'afterRevision',
      'ordered',
      'optional',
      'differences',
    ],
    pointer:
      'The SDKs send [further fields] to order parallel steps, call many children, end a race, validate signals and restore the types of results.',
  },
};

/** Parts of the descriptions of parameters and fields that several endpoints have. */
export const SDK_NOTES = [
  {
    title: 'Further values of the Prefer header',
    pattern: /In a receive, extend or resume request, .*?(?=In a publish request,)/g,
    pointer: 'The SDKs send [further preferences](#further-values-of-the-prefer-header). ',
  },
  { title: 'Ranges of lease tokens', pattern: / One token can cover a range .*?`\./g },
];

interface Description {
  readonly paragraphs: readonly string[];
  readonly fields: readonly Row[];
}

interface Division {
  readonly forUsers: Description;
  readonly forSdks?: Description & Pick<Selection, 'pointer'>;
}

/** Divides the paragraphs and the body fields of an endpoint between the reference and the internals. */
export function divideDescription({ operation }: Place, schemas: Schemas): Division {
  const { operationId, summary, description = '' } = operation;
  const paragraphs = `${summary} ${description}`.trim().split('\n\n');
  const fields = bodyRows(operation, schemas);
  const selection = SELECTIONS[operationId];
  if (selection === undefined) return { forUsers: { paragraphs, fields } };

  const select = <Item>(items: Item[], name: string, matches: (item: Item) => boolean): Item[] => {
    if (!items.some(matches)) throw new Error(`${operationId} no longer has "${name}".`);
    return items.filter(matches);
  };
  const forSdks = {
    paragraphs: selection.paragraphs.flatMap((start) =>
      select(paragraphs, start, (each) => each.startsWith(start)),
    ),
    fields: selection.fields.flatMap((name) =>
      select(fields, name, (row) => row.name === name || isInside(row.name, name)),
    ),
    pointer: selection.pointer,
  };
  const forUsers = {
    paragraphs: paragraphs.filter((each) => !forSdks.paragraphs.includes(each)),
    fields: fields.filter((row) => !forSdks.fields.includes(row)),
  };
  return { forUsers, forSdks };
}
