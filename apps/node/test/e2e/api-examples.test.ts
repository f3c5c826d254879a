import { describe, expect, it } from '@jest/globals';
import { type Example, type HistoryBody, examples, placesOf } from '@rrmq/contract/internal';
import { openApiDocument } from '@rrmq/contract/openapi';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import { until } from '@rrmq/test-support/until';
import { v1 } from '../support/v1-calls.ts';

const places = new Map(
  placesOf(openApiDocument('')).map((place) => [place.operation.operationId, place]),
);

/** Patterns of values that differ between test runs. */
const volatile = [
  /^\d{4}-\d\d-\d\dT[\d:.]+Z$/,
  /^[\w-]{37}[AQgw]$/,
  /^http:\/\/127\.0\.0\.1:\d+$/,
  /^[0-9a-f]{32}$/,
  /^[0-9a-f]{16}$/,
  /^[0-9a-f]{12}$/,
  /^rrmq_[0-9a-f]{12}_[0-9a-f]{40}$/,
];

/** Paths of numbers that are measured or depend on how the cluster started, including everything under `rates`. */
const measured =
  /(?:port|internalPort|term|match|lagEntries|lagMs|syncMs|moves\.0\.moved|rates\.\w+|points\.0\.(?:wait|run)Ms|names\.0\.\w*[rR]unMs|(?:indexes|disk)\.\w+)$/;

interface Received {
  readonly messages: readonly { readonly token: string }[];
}

/** Runs the examples in order, replacing their placeholder tokens with the ones that this cluster issued. */
class Story {
  readonly #url: string;
  readonly #tokens = new Map<string, string>();
  #backup = new Uint8Array();

  constructor(url: string) {
    this.#url = url;
  }

  /** Sends an example request and returns a description of each difference from the documented response. */
  async play(example: Example): Promise<readonly string[]> {
    const { operation, query, status, answer, tokens } = example;
    const place = places.get(operation);
    if (place === undefined) return [`no operation is called ${operation}`];
    const path = place.path.replaceAll(/\{(\w+)\}/g, (_, name: string) => {
      const told = example.params?.[name] ?? '';
      return encodeURIComponent(this.#tokens.get(told) ?? told);
    });
    const response = await fetch(this.#url + path + (query === undefined ? '' : `?${query}`), {
      method: place.method,
      ...this.#request(example),
    });
    const bytes = new Uint8Array(await response.arrayBuffer());
    if (operation === 'saveBackup') this.#backup = bytes;
    if (response.status !== status) return [`${operation}: ${response.status}, not ${status}`];
    if (answer === undefined && tokens === undefined) return [];
    const parsed: unknown = JSON.parse(Buffer.from(bytes).toString());
    const found = operation === 'getHistory' ? asOneStep(parsed as HistoryBody) : parsed;
    if (tokens === undefined) return [...this.#differences(found, answer, operation)];
    return this.#learn(found as Received, tokens);
  }

  #request({ operation, body, text, headers }: Example): RequestInit {
    const head = { headers: { ...headers } };
    if (operation === 'restoreBackup') return { ...head, body: this.#backup };
    if (body === undefined) return text === undefined ? head : { ...head, body: text };
    const json = JSON.stringify(body).replaceAll(
      /[\w-]{38}/g,
      (token) => this.#tokens.get(token) ?? token,
    );
    return { headers: { 'Content-Type': 'application/json', ...headers }, body: json };
  }

  #learn({ messages }: Received, tokens: readonly string[]): string[] {
    for (const [place, told] of tokens.entries()) {
      this.#tokens.set(told, messages[place]?.token ?? '');
    }
    return messages.length === tokens.length ? [] : [`a silent receive got ${messages.length}`];
  }

  *#differences(found: unknown, told: unknown, at: string): Generator<string> {
    if (typeof found === 'object' && found !== null && typeof told === 'object' && told !== null) {
      const [names, toldNames] = [Object.keys(found).join(), Object.keys(told).join()];
      if (names !== toldNames) yield `${at} has ${names}, not ${toldNames}`;
      for (const [name, value] of Object.entries(found)) {
        yield* this.#differences(value, Reflect.get(told, name), `${at}.${name}`);
      }
    } else if (typeof found === 'string' && typeof told === 'string' && isVolatile(found, told)) {
      this.#tokens.set(told, found);
    } else if (found !== told && !(typeof found === 'number' && measured.test(at))) {
      yield `${at} is ${JSON.stringify(found)}, not ${JSON.stringify(told)}`;
    }
  }
}

/** Merges the points of a history, because the examples may run across the boundary between two steps. */
function asOneStep({ stepMs, points, names = [] }: HistoryBody): HistoryBody {
  const merged = points.reduce((before, point) => ({
    ...point,
    published: before.published + point.published,
    acked: before.acked + point.acked,
    failed: before.failed + point.failed,
    deadLettered: before.deadLettered + point.deadLettered,
    waitMs: before.waitMs ?? point.waitMs,
    runMs: before.runMs ?? point.runMs,
  }));
  return { stepMs, points: [merged], names };
}

const isVolatile = (found: string, told: string): boolean =>
  volatile.some((form) => form.test(found) && form.test(told));

describe('The examples of the HTTP API reference', () => {
  it('return the documented responses when run in order', async () => {
    await using cluster = await TestCluster.start(3, STEADY_LEADER);
    const url = cluster.url(0);
    await until('the first node leads', async () => {
      const { index } = await cluster.leader();
      if (index === 0) return true;
      await v1(cluster.url(index), 'POST', 'cluster/leadership', { target: 1 });
      return undefined;
    });
    const story = new Story(url);
    for (const example of examples) expect(await story.play(example)).toEqual([]);
  });
});
