// The JSON that the leader posts to the alert webhook.
import type { ClusterProblem } from '@rrmq/contract/internal';
import { timeText } from '../../json/message-text.ts';
import { type ServingNode, baseUrl } from '../../node/serving-node.ts';
import type { Change } from './incidents.ts';

/** These limits keep the text readable in a chat, and the JSON at about 100 KB. */
const DESCRIBED_MAX = 10;
const LINE_LENGTH_MAX = 300;
const PROBLEMS_MAX = 100;

type NoticeProblem = ClusterProblem & {
  readonly status: 'firing' | 'resolved';
  readonly endedAt?: string;
};

/** Builds one notice for several changes. `listedCount` is the number of problems listed now. */
export function buildNotice(
  node: ServingNode,
  changes: readonly Change[],
  listedCount: number,
): object {
  const problems = changes
    .toSorted((a, b) => rank(a) - rank(b))
    .slice(0, PROBLEMS_MAX)
    .map(({ id, fields, details, since, endedAt }): NoticeProblem => ({
      status: endedAt === undefined ? 'firing' : 'resolved',
      id,
      ...fields,
      ...details?.fields,
      since: timeText(since, node.queue),
      ...(endedAt !== undefined && { endedAt: timeText(endedAt, node.queue) }),
    }));
  const omitted = changes.length - DESCRIBED_MAX;
  const count = `${listedCount || 'no'} ${listedCount === 1 ? 'problem' : 'problems'}`;
  const paragraphs = [
    ...problems.slice(0, DESCRIBED_MAX).map(describeProblem),
    ...(omitted > 0 ? [`This message omits ${omitted} more. Run "rrmq problems".`] : []),
    `${describeSender(node)} now lists ${count}.`,
  ];
  return { ...toMessage(node, paragraphs.join('\n\n')), problems, total: changes.length };
}

export function buildTestNotice(node: ServingNode): object {
  const text = `This is a test. ${describeSender(node)} will report its problems here.`;
  return { ...toMessage(node, text), problems: [], total: 0 };
}

/** Tells Slack not to format the text, and not to fetch the URLs that a job's error contains. */
const toMessage = ({ info }: ServingNode, text: string) => ({
  text,
  mrkdwn: false,
  unfurl_links: false,
  unfurl_media: false,
  clusterId: info.clusterId,
});

function rank({ endedAt, fields }: Change): number {
  if (endedAt !== undefined) return 2;
  return fields.severity === 'critical' ? 0 : 1;
}

function describeSender({ group, scheme }: ServingNode): string {
  const { leader } = group.status();
  return leader === undefined ? 'RRMQ' : `RRMQ at ${baseUrl(scheme, leader.address)}`;
}

function describeProblem({ status, severity, summary, error, advice }: NoticeProblem): string {
  if (status === 'resolved') return `Resolved: ${escapeLine(summary)}`;
  return [
    `${severity === 'critical' ? 'Critical' : 'Warning'}: ${escapeLine(summary)}`,
    ...(error === undefined ? [] : [`Cause: ${escapeLine(error)}`]),
    escapeLine(advice),
  ].join('\n');
}

/**
 * Makes users' text inert. Slack reads mentions and links between angle brackets. Compatible
 * services also read a bare `@channel` and `[text](url)`, which a zero-width space breaks.
 */
function escapeLine(text: string): string {
  const characters = Array.from(text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu, ' '));
  if (characters.length > LINE_LENGTH_MAX) characters.splice(LINE_LENGTH_MAX, Infinity, '…');
  return characters
    .join('')
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll(/@|\](?=\()/g, '$&\u200B');
}
