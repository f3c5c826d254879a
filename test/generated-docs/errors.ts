// Renders the page of error codes, and the list of errors of each endpoint.
import { errorCodes, isErrorCode } from '../../packages/contract/src/errors/error-codes.ts';
import {
  type ProblemCode,
  isProblemCode,
  problemCodes,
} from '../../packages/contract/src/errors/problems.ts';
import type { Place } from '../../packages/contract/src/openapi/specification.ts';
import { enumerate, quoted, table, wrapped } from './markdown.ts';

/** Errors that many endpoints share. They are listed once instead of under each endpoint. */
const COMMON_ERRORS: ReadonlySet<string> = new Set<ProblemCode>([
  'not-leader',
  'malformed-json',
  'invalid-body',
  'invalid-parameter',
  'malformed-path',
  'unauthorized',
  'forbidden',
  'page-not-allowed',
  'unknown-path',
  'method-not-allowed',
  'not-acceptable',
  'body-too-large',
  'unsupported-media-type',
  'internal-error',
  'no-leader',
  'leader-unreachable',
  'index-not-reached',
  'key-reused',
  'request-forgotten',
  'member-outdated',
  'restoring',
  'shutting-down',
  'overloaded',
  'not-committed-in-time',
]);

/** The error that a part of a `/v1` path implies. The page of errors says so once for all endpoints. */
const PATH_ERRORS: ReadonlyMap<string, string> = new Map<string, ProblemCode>([
  ['/topics/{topic}', 'unknown-topic'],
  ['/messages/{id}', 'unknown-message'],
  ['/flows/{id}', 'unknown-flow'],
  ['/schedules/{name}', 'unknown-schedule'],
]);

/** Descriptions of the error codes that exist only in the root API. */
const rootDescriptions: Readonly<Record<string, string>> = {
  'invalid-topic-name': 'Topic name is empty, too long or not valid Unicode',
  'invalid-producer': 'A `Producer-*` header is missing or invalid',
  'no-message': 'No message is available to pop',
};

/** Renders the errors that are specific to one endpoint. A status appears only if the page of errors has another one. */
export function renderErrorList({ path, operation: { responses } }: Place): string[] {
  const implied = Array.from(PATH_ERRORS, ([part, code]) => (path.includes(part) ? code : ''));
  const own = Object.entries(responses).flatMap(([status, { description }]) =>
    Array.from(description.matchAll(/`([a-z-]+)`/g), ([, code = '']) => code)
      .filter((code) => !COMMON_ERRORS.has(code) && !implied.includes(code))
      .map((code) => quoted(code) + (findStatus(code) === status ? '' : ` (${status})`)),
  );
  return own.length === 0 ? [] : wrapped(`[Errors](#error-codes): ${own.join(', ')}`);
}

/** Returns the status of a code under `/v1`, or in the root API if only that has the code. */
function findStatus(code: string): string {
  if (isProblemCode(code)) return String(problemCodes[code].status);
  return isErrorCode(code) ? String(errorCodes[code].status) : '';
}

const ERRORS = Object.entries({ ...errorCodes, ...problemCodes }).toSorted(
  ([, a], [, b]) => a.status - b.status,
);

/** Renders the tables of all error codes, for both `/v1` and the root API. */
export function renderErrorTables(): string[] {
  const alternatives = new Intl.ListFormat('en-GB', { type: 'disjunction' });
  const uncertain = ERRORS.filter(([, { outcome }]) => outcome === 'unknown');
  return [
    ...wrapped(
      `The errors ${enumerate(uncertain.map(([code]) => quoted(code)))} have the [\`outcome\`](#errors) \`unknown\`, so the request may have taken effect. The other errors have the outcome \`none\`.`,
    ),
    '## Common errors',
    'The endpoint sections do not repeat these errors. The OpenAPI document lists the exact codes of each endpoint.',
    renderCodes(ERRORS.filter(([code]) => COMMON_ERRORS.has(code))),
    '## Errors of specific endpoints',
    ...wrapped(
      `Each endpoint lists the ones that apply to it, except for those that its path implies. If the path names a topic, message, flow or schedule that does not exist, the error is ${alternatives.format(Array.from(PATH_ERRORS.values(), quoted))}.`,
    ),
    renderCodes(ERRORS.filter(([code]) => !COMMON_ERRORS.has(code))),
    '## Statuses in the root API',
    'These errors have another status in the root API.',
    renderRootStatuses(),
  ];
}

const renderCodes = (errors: typeof ERRORS): string =>
  table(
    ['Code', 'Status', 'Description'],
    errors.map(([code, { retryable }]) => [
      quoted(code),
      findStatus(code) + (retryable ? ' (retryable)' : ''),
      isProblemCode(code) ? problemCodes[code].title : `${rootDescriptions[code]} (root API only)`,
    ]),
  );

function renderRootStatuses(): string {
  const differing = Object.entries(errorCodes).filter(
    ([code, { status }]) => findStatus(code) !== String(status),
  );
  const statuses = new Set(differing.map(([, { status }]) => status).toSorted((a, b) => a - b));
  return table(
    ['Status', 'Codes'],
    Array.from(statuses, (status) => [
      String(status),
      differing
        .filter(([, each]) => each.status === status)
        .map(([code]) => quoted(code))
        .join(', '),
    ]),
  );
}
