import { posix } from 'node:path';
import {
  type OpenApiDocument,
  type Place,
  placesOf,
} from '../../packages/contract/src/openapi/specification.ts';
import { topicSettings } from '../../packages/contract/src/topics/topic-settings.ts';
import { renderErrorList, renderErrorTables } from './errors.ts';
import { Examples } from './examples.ts';
import {
  type Row,
  type Schemas,
  anchorOf,
  bodyRows,
  enumerate,
  hasParameter,
  parameterRows,
  quoted,
  titleOf,
  wrapped,
} from './markdown.ts';
import { SDK_NOTES, SDK_OPERATIONS, divideDescription } from './sdk-protocol.ts';
import { STREAM_NOTE, moveNote } from './shared-notes.ts';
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
      /^(?:receive|waitForTopics|streamMessages|settle|ack|nack|release|reject|extend|checkLeases|progress|updateJob)$/,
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
    operations: /^listChildren$/,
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
  { title: 'Preferences', names: ['Prefer'] },
];

const STREAMS = {
  title: 'Interrupted streams',
  pattern: STREAM_NOTE,
  pointer: 'The stream can be [interrupted](#interrupted-streams).',
};

/** A page with fewer endpoints than this needs no list of them. */
const LISTED_ENDPOINTS_MIN = 4;

const SHARED_FILE = 'shared-parameters.md';
const SHARED_INTRODUCTION =
  'Look up the parameters that many endpoints accept. The section for each endpoint names the ones that apply to it.';
const ERRORS_FILE = 'errors.md';
const ERRORS_INTRODUCTION = 'Look up the status and meaning of an error.';
export const NOTICE = '<!-- `pnpm docs:api` generates this page. Do not edit it. -->';

/** The other paths are relative to this folder. */
export const HTTP_FOLDER = 'docs/reference/http-api';
/** The handwritten page that explains the conventions. */
const OVERVIEW = '../http-api.md';
const SDK_PAGE: Page = {
  file: '../../internals/sdk-protocol.md',
  title: 'SDK protocol',
  operations: SDK_OPERATIONS,
  introduction:
    'The SDKs and the CLI use these endpoints and options in addition to those in the [HTTP API reference](#http-api). They are as stable as the rest of the API, but an application does not need them.',
};

interface Context {
  readonly schemas: Schemas;
  readonly shared: SharedRows;
  readonly examples: Examples;
}

interface HttpReference {
  /** One page per resource, keyed by file name. */
  readonly pages: Map<string, string>;
  /** The page of the internals that has the parts that only the SDKs use. */
  readonly sdkProtocol: string;
  /** The sentence of the overview that says which endpoints accept a timeout. */
  readonly timeouts: string[];
}

/** Renders the OpenAPI document as Markdown. */
export function renderHttpReference(document: OpenApiDocument): HttpReference {
  const places = placesOf(document);
  const { schemas } = document.components;
  const context = { schemas, shared: new SharedRows(), examples: new Examples() };
  const files = new Map([
    ['error-codes', ERRORS_FILE],
    ['topic-settings', '../settings-and-limits.md'],
    ...[...SHARED_SECTIONS, STREAMS].map(({ title }) => [anchorOf(title), SHARED_FILE] as const),
    ...SDK_NOTES.map(({ title }) => [anchorOf(title), SDK_PAGE.file] as const),
    ...places.map((place) => [anchorOf(findTitle(place)), findPage(place).file] as const),
    ...places.map((place) => [anchorOf(findSdkTitle(place)), SDK_PAGE.file] as const),
  ]);
  const render = (page: Page): string[] => {
    const own = places.filter((place) => findPage(place) === page);
    const tag = document.tags.find(({ name }) => name === page.tag);
    return renderPage(page.title, page.introduction ?? tag?.description ?? '', own, context);
  };

  const allRows = places.flatMap(({ operation }) => parameterRows(operation, schemas));
  const sharedBlocks = SHARED_SECTIONS.flatMap((section) =>
    context.shared.renderShared(section, urlOf(section.title), allRows),
  );
  context.shared.addShared('Topic settings', '#topic-settings', findSettingRows(places, schemas));
  const blocks = new Map<string, string[]>([
    ...PAGES.map((page) => [page.file, render(page)] as const),
    [SHARED_FILE, ['# Shared parameters', SHARED_INTRODUCTION, ...sharedBlocks]],
    [ERRORS_FILE, ['# Error codes', ERRORS_INTRODUCTION, ...renderErrorTables()]],
  ]);
  const sdkParts = places.flatMap((place) => renderSdkPart(place, context));
  blocks.set(SDK_PAGE.file, [...render(SDK_PAGE), ...sdkParts]);

  const pages = new Map(Array.from(blocks, ([file, own]) => [file, [NOTICE, ...own].join('\n\n')]));
  moveNote(pages, { ...STREAMS, file: SHARED_FILE });
  for (const note of SDK_NOTES) moveNote(pages, { ...note, file: SDK_PAGE.file });
  for (const [file, text] of pages) pages.set(file, `${relink(text, file, files)}\n`);
  const sdkProtocol = pages.get(SDK_PAGE.file) ?? '';
  pages.delete(SDK_PAGE.file);
  return { pages, sdkProtocol, timeouts: renderTimeouts(places) };
}

function renderTimeouts(places: readonly Place[]): string[] {
  const routes = places
    .filter(
      ({ path, operation }) => path.startsWith('/v1/') && !hasParameter(operation, 'timeoutMs'),
    )
    .map(quoteRoute);
  return [`Every \`/v1\` endpoint accepts a timeout, except for ${enumerate(routes)}.`];
}

const quoteRoute = ({ method, path }: Place): string => quoted(`${method} ${path}`);
const urlOf = (title: string): string => `#${anchorOf(title)}`;
const linkTo = (title: string): string => `[${title}](${urlOf(title)})`;
const findTitle = ({ operation }: Place): string => titleOf(operation.operationId);
const findSdkTitle = (place: Place): string => `${findTitle(place)} in the SDKs`;

function findPage({ operation: { operationId, tags } }: Place): Page {
  const page =
    [SDK_PAGE, ...PAGES].find(({ operations }) => operations?.test(operationId)) ??
    PAGES.find(({ tag }) => tag === tags[0]);
  if (page === undefined) throw new Error(`No page lists the operation ${operationId}.`);
  return page;
}

/** Returns the body fields of a topic that the page of settings describes. */
function findSettingRows(places: readonly Place[], schemas: Schemas): Row[] {
  return places
    .filter(({ operation }) => operation.operationId === 'putTopic')
    .flatMap(({ operation }) => bodyRows(operation, schemas))
    .filter(({ name }) => topicSettings.some(({ path }) => path === name));
}

function renderPage(
  title: string,
  introduction: string,
  places: readonly Place[],
  context: Context,
): string[] {
  const index = places.map((place) => `- [${quoteRoute(place)}](${urlOf(findTitle(place))})`);
  return [
    `# ${title}`,
    ...wrapped(introduction),
    ...(index.length < LISTED_ENDPOINTS_MIN ? [] : [index.join('\n')]),
    ...places.flatMap((place) => renderEndpoint(place, context)),
  ];
}

function renderEndpoint(place: Place, { schemas, shared, examples }: Context): string[] {
  const { operation } = place;
  const { forUsers, forSdks } = divideDescription(place, schemas);
  const url = urlOf(findTitle(place));
  const links = hasParameter(operation, 'Idempotency-Key')
    ? ['[`Idempotency-Key`](#retries-and-idempotency)']
    : [];
  const parameters = parameterRows(operation, schemas);
  const optionHeaders = parameters.filter(onlySetsField);
  const others = parameters.filter((row) => !onlySetsField(row));
  return [
    `## ${findTitle(place)}`,
    quoteRoute(place),
    ...forUsers.paragraphs.flatMap(wrapped),
    ...shared.render(url, others, { subject: 'The endpoint', links }),
    ...renderOptionHeaders(optionHeaders),
    ...shared.render(url, forUsers.fields, { subject: 'The body' }),
    ...(forSdks ? [forSdks.pointer.replace(']', `](${urlOf(findSdkTitle(place))})`)] : []),
    ...examples.render(place),
    ...renderErrorList(place),
  ];
}

/** Checks whether a row says only which body field a header sets, which the header's name says too. */
const onlySetsField = ({ cells }: Row): boolean => /^Sets `\S+`\.$/.test(cells.at(-1) ?? '');

function renderOptionHeaders(rows: readonly Row[]): string[] {
  if (rows.length === 0) return [];
  const names = enumerate(rows.map(({ name }) => quoted(name)));
  return [`These headers set the body field of the same name: ${names}.`];
}

function renderSdkPart(place: Place, { schemas, shared }: Context): string[] {
  const { forSdks } = divideDescription(place, schemas);
  if (forSdks === undefined) return [];
  const title = findSdkTitle(place);
  // These paragraphs link to the binary encoding of a publish, which is on this page too.
  const paragraphs = forSdks.paragraphs.map((each) =>
    each.replaceAll('](#publish)', `](${urlOf('Publish in the SDKs')})`),
  );
  return [
    `## ${title}`,
    `This section continues ${linkTo(findTitle(place))}.`,
    ...paragraphs.flatMap(wrapped),
    ...shared.render(urlOf(title), forSdks.fields, { subject: 'The body' }),
  ];
}

/** Rewrites links that assume a single page in `docs/reference`. `files` maps each anchor to its page. */
function relink(text: string, file: string, files: ReadonlyMap<string, string>): string {
  const folder = posix.dirname(posix.join(HTTP_FOLDER, file));
  const pathTo = (target: string): string =>
    posix.relative(folder, posix.join(HTTP_FOLDER, target));
  return text
    .replaceAll(/\]\((\.\.\/[^)#]+)/g, (_, path: string) => `](${pathTo(`../${path}`)}`)
    .replaceAll(/\]\(#([\w-]+)\)/g, (link, anchor: string) => {
      const target = files.get(anchor) ?? OVERVIEW;
      return target === file ? link : `](${pathTo(target)}#${anchor})`;
    });
}
