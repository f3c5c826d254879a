import type { ServerResponse } from 'node:http';
import { Durations, counter, gauge, histogram } from './exposition.ts';

/**
 * Upper bounds of the duration buckets, in seconds. The buckets cover everything from a commit on a fast disk to a long
 * poll.
 */
const DURATION_BOUNDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 60];

/** Statistics for one endpoint. */
interface Row {
  /** Request counts by response status. `gone` counts clients that disconnected before the response finished. */
  readonly statuses: Map<number | 'gone', number>;
  readonly durations: Durations;
}

interface RequestStart {
  readonly row: Row;
  readonly atMs: number;
}

/** The start time is stored on the response, because a `Map` would keep responses alive. See `OpenResponses`. */
const REQUEST_START = Symbol('requestStart');

type Counted = ServerResponse & { [REQUEST_START]?: RequestStart | undefined };

/** Counts requests by endpoint and status, and records their durations. This costs about 0.4 µs of CPU time per request. */
export class CallCounts {
  readonly #rows = new Map<string, Row>();
  #inFlight = 0;

  /** Records the start of a request. Call this method once per response. */
  begin(call: string, response: Counted): void {
    this.#inFlight += 1;
    response[REQUEST_START] = { row: this.#rowOf(call), atMs: performance.now() };
  }

  /** Records the end of a request. Responses that never went through `begin` are ignored. */
  end(response: Counted): void {
    const start = response[REQUEST_START];
    if (start === undefined) return;
    response[REQUEST_START] = undefined;
    this.#inFlight -= 1;
    const { row, atMs } = start;
    const status = response.writableFinished ? response.statusCode : 'gone';
    row.statuses.set(status, (row.statuses.get(status) ?? 0) + 1);
    row.durations.add((performance.now() - atMs) / 1000);
  }

  metrics(): string[] {
    const samples = [...this.#rows].flatMap(([call, { statuses }]) =>
      [...statuses].map(([status, value]) => ({ labels: { call, status }, value })),
    );
    return [
      counter(
        'rrmq_http_requests_total',
        'Completed HTTP requests, by endpoint and status. The status is "gone" if the client disconnected.',
        samples,
      ),
      gauge('rrmq_http_requests_in_flight', 'HTTP requests in progress.', this.#inFlight),
    ];
  }

  histogram(): string {
    const all = [...this.#rows.values()].map(({ durations }) => durations);
    return histogram(
      'rrmq_http_request_duration_seconds',
      'HTTP request duration, including long polls, by endpoint.',
      all,
    );
  }

  #rowOf(call: string): Row {
    const known = this.#rows.get(call);
    if (known !== undefined) return known;
    const row = { statuses: new Map(), durations: new Durations(DURATION_BOUNDS, { call }) };
    this.#rows.set(call, row);
    return row;
  }
}
