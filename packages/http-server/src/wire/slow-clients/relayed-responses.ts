import { type ArrivalListener, DOWNSTREAM_BUFFER_BYTES } from './response-tracker.ts';

/**
 * The endpoint where followers report the progress of relayed responses. The endpoint needs no token, because a report
 * requires the response's random ID.
 */
export const RELAYED_PATH = '/v1/relayed';

/**
 * A relaying node that sends no report for this long has delivered the response, or has failed. In either case, the
 * client may have the messages. A node normally reports several times per second.
 */
const SILENT_MS = 3_000;

/**
 * A report line has the response ID and the number of body bytes delivered. If the connection has ended, the line ends
 * in `cut`, and has the most bytes that can have been delivered.
 */
const LINE = /^([\da-f]{32}) (\d{1,15})( cut)?$/;

/** Formats one report line for `RelayedResponses.handleReport`. */
export const relayLine = (id: string, arrivedBytes: number, isCutOff: boolean): string =>
  `${id} ${arrivedBytes}${isCutOff ? ' cut' : ''}\n`;

interface Part {
  readonly listener: ArrivalListener;
  /** The byte offset in the response body at which this part ends. */
  readonly endsAt: number;
}

interface RelayedResponse {
  parts: Part[];
  readonly silence: NodeJS.Timeout;
}

/**
 * Tracks responses that other nodes relay to their clients. If the relaying node sends no progress report for a
 * response, the response counts as delivered.
 */
export class RelayedResponses {
  readonly #responses = new Map<string, RelayedResponse>();

  /**
   * Tracks one part of the relayed response identified by `id`. `endsAt` is the byte offset in the response body at
   * which the part ends.
   */
  sent(id: string, endsAt: number, listener: ArrivalListener): void {
    const response = this.#responses.get(id) ?? this.#begin(id);
    response.parts.push({ listener, endsAt });
  }

  /**
   * Processes report lines from other nodes. Unknown IDs are ignored, because they belong to another leader or to
   * finished responses.
   */
  handleReport(lines: string): void {
    for (const line of lines.split('\n')) {
      const [, id = '', bytes, cut] = LINE.exec(line) ?? [];
      const response = this.#responses.get(id);
      if (response === undefined) continue;
      if (cut === undefined) this.#advance(id, response, Number(bytes));
      else this.#cutOff(id, response, Number(bytes));
    }
  }

  #begin(id: string): RelayedResponse {
    const silence = setTimeout(() => this.#responses.delete(id), SILENT_MS).unref();
    const response: RelayedResponse = { parts: [], silence };
    this.#responses.set(id, response);
    return response;
  }

  #advance(id: string, response: RelayedResponse, arrivedBytes: number): void {
    response.silence.refresh();
    const hasArrived = response.parts.every(({ endsAt }) => endsAt <= arrivedBytes);
    response.parts = response.parts.filter(
      ({ endsAt }) => !hasArrived && endsAt > arrivedBytes - DOWNSTREAM_BUFFER_BYTES,
    );
    if (response.parts.length === 0) this.#forget(id, response);
    for (const { listener, endsAt } of response.parts) listener.inTransit(endsAt - arrivedBytes);
  }

  #cutOff(id: string, response: RelayedResponse, arrivedBytesMax: number): void {
    this.#forget(id, response);
    for (const { listener, endsAt } of response.parts)
      listener.cutOff(Math.max(0, endsAt - arrivedBytesMax));
  }

  #forget(id: string, { silence }: RelayedResponse): void {
    clearTimeout(silence);
    this.#responses.delete(id);
  }
}
