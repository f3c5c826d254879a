import { type ArrivalListener, BEYOND_BYTES } from './response-tracker.ts';

/** Where nodes report how far answers are. It needs no token: nothing can be done without the id of an answer. */
export const RELAYED_PATH = '/v1/relayed';

/** A node that hands an answer on says several times a second how far it is, as long as that takes. */
const SILENT_MS = 3_000;

/** Its id, how many bytes of its body have arrived, and whether no more ever will. */
const LINE = /^([\da-f]{32}) (\d{1,15})( lost)?$/;

/** One line of what `RelayedAnswers.told` takes. */
export const relayLine = (id: string, arrivedBytes: number, isLost: boolean): string =>
  `${id} ${arrivedBytes}${isLost ? ' lost' : ''}\n`;

interface Part {
  readonly listener: ArrivalListener;
  /** In the body of the answer, in bytes. */
  readonly endsAt: number;
}

interface RelayedAnswer {
  parts: Part[];
  arrivedBytes: number;
  isTold: boolean;
  readonly silence: NodeJS.Timeout;
}

/** Answers of this node that others relay to their clients. One that nobody reports on counts as arrived. */
export class RelayedAnswers {
  readonly #answers = new Map<string, RelayedAnswer>();

  /** Written in answer to a call with this id; `endsAt`: where in the body, in bytes. */
  sent(id: string, endsAt: number, listener: ArrivalListener): void {
    const answer = this.#answers.get(id) ?? this.#begin(id);
    answer.parts.push({ listener, endsAt });
  }

  /** Lines of other nodes. What this node does not know is not its own, or was over before. */
  told(lines: string): void {
    for (const line of lines.split('\n')) {
      const [, id = '', bytes, lost] = LINE.exec(line) ?? [];
      const answer = this.#answers.get(id);
      if (answer === undefined) continue;
      answer.isTold = true;
      answer.arrivedBytes = Number(bytes);
      if (lost === undefined) this.#goOn(id, answer);
      else this.#lose(id, answer);
    }
  }

  #begin(id: string): RelayedAnswer {
    const silence = setTimeout(() => {
      // A node that reported bytes on their way, and then fell silent, is gone.
      if (answer.isTold) this.#lose(id, answer);
      else this.#answers.delete(id);
    }, SILENT_MS).unref();
    const answer: RelayedAnswer = { parts: [], arrivedBytes: 0, isTold: false, silence };
    this.#answers.set(id, answer);
    return answer;
  }

  #goOn(id: string, answer: RelayedAnswer): void {
    const { arrivedBytes, silence } = answer;
    silence.refresh();
    const isThere = answer.parts.every(({ endsAt }) => endsAt <= arrivedBytes);
    answer.parts = answer.parts.filter(
      ({ endsAt }) => !isThere && endsAt > arrivedBytes - BEYOND_BYTES,
    );
    if (answer.parts.length === 0) this.#forget(id, answer);
    for (const { listener, endsAt } of answer.parts) listener.underWay(endsAt - arrivedBytes);
  }

  #lose(id: string, answer: RelayedAnswer): void {
    this.#forget(id, answer);
    for (const { listener, endsAt } of answer.parts) listener.lost(endsAt - answer.arrivedBytes);
  }

  #forget(id: string, { silence }: RelayedAnswer): void {
    clearTimeout(silence);
    this.#answers.delete(id);
  }
}
