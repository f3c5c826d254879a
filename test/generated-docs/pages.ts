import {
  type OpenApiDocument,
  type Place,
  placesOf,
} from '../../packages/contract/src/openapi/specification.ts';
import {
  PARAMETER_HEAD,
  anchorOf,
  errorTables,
  parameterRows,
  sectionOf,
  table,
  titleOf,
  wrapped,
} from './markdown.ts';
import { SharedRows, type SharedSection } from './shared-rows.ts';

interface Page {
  readonly file: string;
  readonly title: string;
  /** The OpenAPI tag whose endpoints the page lists, except for those that another page claims. */
  readonly tag?: string;
  /** The IDs of the operations that the page claims, whatever their tag is. */
  readonly operations?: RegExp;
  /** Replaces the description of the tag. */
  readonly introduction?: string;
}

/** The tags alone cannot divide the pages, because half of the endpoints share one tag, and tags must not change. */
const PAGES: readonly Page[] = [
  { file: 'topics.md', title: 'Topics', tag: 'Topics' },
  {
    file: 'messages.md',
    title: 'Messages',
    tag: 'Messages',
    introduction: 'Publish messages, and list, read, change, cancel or replay them.',
  },
  {
    file: 'deliveries.md',
    title: 'Deliveries',
    operations:
      /^(?:receive|streamMessages|settle|ack|nack|release|reject|extend|checkLeases|progress|updateJob)$/,
    introduction: 'Receive messages under a lease, and report the outcome of each delivery.',
  },
  {
    file: 'results.md',
    title: 'Results and output',
    operations: /^(?:watchJob|waitForMany|getResults|\w+Output\w*)$/,
    introduction: 'Wait for the results of jobs, and write and read their output.',
  },
  {
    file: 'dead-letters.md',
    title: 'Dead letters',
    operations: /^(?:redrive|cancelRedrive|\w+Moves?|listDeadReasons|listRootCauses)$/,
    introduction: 'Find out why jobs failed, and redrive or move them.',
  },
  {
    file: 'bulk.md',
    title: 'Search and bulk operations',
    operations:
      /^(?:(?:export|change)(?:Messages|AllTopics)|searchCluster|countMessages|diagnose\w+)$/,
    introduction: 'Search, export and change many messages at once, and diagnose a backlog.',
  },
  {
    file: 'steps.md',
    title: 'Durable steps',
    tag: 'Steps',
    operations: /^(?:recordStepBatch|getStepChanges|resumeJob|addChildren|listChildren)$/,
  },
  { file: 'flows.md', title: 'Flows', tag: 'Flows' },
  { file: 'subscriptions.md', title: 'Subscriptions', tag: 'Subscriptions' },
  { file: 'schedules.md', title: 'Schedules', tag: 'Schedules' },
  { file: 'activity.md', title: 'Activity', tag: 'Activity' },
  { file: 'tokens.md', title: 'Tokens', tag: 'Tokens' },
  { file: 'cluster.md', title: 'Cluster', tag: 'Cluster' },
  { file: 'backups.md', title: 'Backups', tag: 'Backups' },
  { file: 'openapi.md', title: 'OpenAPI', tag: 'Documents' },
  { file: 'root-api.md', title: 'Root API', tag: 'Seed' },
];

/** Any other parameter or field is described at the first endpoint that accepts it. */
const SHARED_SECTIONS: readonly SharedSection[] = [
  { title: 'Read consistency', names: ['consistency', 'minIndex'] },
  { title: 'Pagination', names: ['limit', 'cursor'] },
  {
    title: 'Filters',
    names: [
      'topic',
      'search',
      'in',
      'since',
      'until',
      'reason',
      'cause',
      'key',
      'attribute',
      'waitsFor',
    ],
  },
  { title: 'Preconditions', names: ['If-Match', 'If-None-Match'] },
  { title: 'Dry runs', names: ['dryRun'] },
  { title: 'Worker names', names: ['RRMQ-Worker'] },
  { title: 'Compact responses', names: ['Prefer'] },
];

const SHARED_FILE = 'shared-parameters.md';
const SHARED_INTRODUCTION =
  'Look up the parameters that many endpoints accept. The section for each endpoint names the ones that apply to it.';
const ERRORS_FILE = 'errors.md';
const ERRORS_INTRODUCTION = 'Look up the status and meaning of an error.';
/** The handwritten page that explains the conventions. */
const OVERVIEW = '../http-api.md';
export const NOTICE = '<!-- `pnpm docs:api` generates this page. Do not edit it. -->';

/** Renders the OpenAPI document as one Markdown page per resource, keyed by file name. */
export function renderReferencePages(document: OpenApiDocument): Map<string, string> {
  const places = placesOf(document);
  const files = new Map([
    ['error-codes', ERRORS_FILE],
    ...SHARED_SECTIONS.map(({ title }) => [anchorOf(title), SHARED_FILE] as const),
    ...places.map((place) => [findAnchor(place), findPage(place).file] as const),
  ]);
  const shared = new SharedRows();
  const allRows = places.flatMap(({ operation }) =>
    parameterRows(operation, document.components.schemas),
  );
  const sharedBlocks = SHARED_SECTIONS.flatMap((section) =>
    shared.renderShared(section, linkTo(section.title), PARAMETER_HEAD, allRows),
  );
  const pages = PAGES.map((page) => {
    const own = places.filter((place) => findPage(place) === page);
    return [page.file, renderPage(page, own, document, shared)] as const;
  });
  return new Map(
    [
      ...pages,
      [SHARED_FILE, ['# Shared parameters', SHARED_INTRODUCTION, ...sharedBlocks]] as const,
      [ERRORS_FILE, ['# Error codes', ERRORS_INTRODUCTION, ...errorTables()]] as const,
    ].map(([file, blocks]) => [file, `${relink([NOTICE, ...blocks].join('\n\n'), file, files)}\n`]),
  );
}

const linkTo = (title: string): string => `[${title}](#${anchorOf(title)})`;
const findAnchor = ({ operation }: Place): string => anchorOf(titleOf(operation.operationId));

function findPage({ operation: { operationId, tags } }: Place): Page {
  const page =
    PAGES.find(({ operations }) => operations?.test(operationId)) ??
    PAGES.find(({ tag }) => tag === tags[0]);
  if (page === undefined) throw new Error(`No page lists the operation ${operationId}.`);
  return page;
}

function renderPage(
  page: Page,
  places: readonly Place[],
  document: OpenApiDocument,
  shared: SharedRows,
): string[] {
  const tag = document.tags.find(({ name }) => name === page.tag);
  const index = places.map((place) => [
    linkTo(titleOf(place.operation.operationId)),
    `\`${place.method} ${place.path}\``,
  ]);
  return [
    `# ${page.title}`,
    ...wrapped(page.introduction ?? tag?.description ?? ''),
    ...(index.length > 1 ? [table(['Operation', 'Endpoint'], index)] : []),
    ...places.flatMap((place) =>
      sectionOf(place, document.components.schemas, '##', (head, rows) =>
        shared.render(linkTo(titleOf(place.operation.operationId)), head, rows),
      ),
    ),
  ];
}

/** Rewrites links that assume a single page in `docs/reference`. `files` maps each anchor to its page. */
function relink(text: string, file: string, files: ReadonlyMap<string, string>): string {
  return text
    .replaceAll('](../', '](../../')
    .replaceAll(/\]\(#([\w-]+)\)/g, (link, anchor: string) => {
      const target = files.get(anchor) ?? OVERVIEW;
      return target === file ? link : `](${target}#${anchor})`;
    });
}
