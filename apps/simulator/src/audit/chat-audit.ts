import type { QueueResult, QueueView } from '@rrmq/queue';
import type { DecodedPlainCommand, PeekedMessage } from '@rrmq/queue/internal';
import { RESULT_BYTES_MAX, listOutput } from '@rrmq/queue/testing';
import type { Coverage } from '../coverage.ts';
import { CHATS } from '../durable-topics.ts';
import { InvariantViolated } from '../report.ts';
import { type Step, peekAll } from './rules.ts';

const PAGE = 50;

const isChildOf = (child: PeekedMessage, { ownFlow = 0 }: PeekedMessage): boolean =>
  child.message.job?.step?.flow === ownFlow;

/** Checks the promises of output, signal queues, large results and held keys, without the reference model. */
export class ChatAudit {
  readonly #coverage: Coverage;
  /** The accepted signals in order, by their unique payload. `wait` names the step that has received the signal. */
  readonly #signals = new Map<string, { readonly flow: number; wait?: string }>();
  /** The sequences of the messages that have recorded steps. They hold their key while they are live. */
  readonly #holders = new Set<number | undefined>();
  #index = 0;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  applied(command: DecodedPlainCommand, result: QueueResult, { view, index }: Step): void {
    if (!('topic' in command) || command.topic !== CHATS) return;
    this.#index = index;
    if ('suspended' in result) this.#holders.add(view.flows.step(result.flow, 0)?.sequence);
    if (command.kind === 'signal' && 'created' in result) {
      const { ownFlow = 0 } = view.message(CHATS, command.sequence) ?? {};
      this.#noteSignal(ownFlow, command.payload.toString(), result.created);
    }
    const [open, completed] = [
      peekAll(view, CHATS, 'all', PAGE),
      peekAll(view, CHATS, 'completed', PAGE),
    ];
    this.#checkKeys(open.filter(({ state }) => state !== 'dead'));
    for (const { ownFlow = 0, completion } of [...open, ...completed]) {
      if (completion) this.#checkOutput(view, ownFlow, '', completion.result);
      this.#checkSteps(view, ownFlow);
    }
  }

  #noteSignal(flow: number, payload: string, isCreated: boolean): void {
    if (isCreated === this.#signals.has(payload))
      this.#fail(
        `signal ${payload} was ${isCreated ? 'accepted twice' : 'dropped as a duplicate'}`,
      );
    if (isCreated) this.#signals.set(payload, { flow });
    else this.#coverage.add('signal-repeated');
  }

  #checkKeys(live: readonly PeekedMessage[]): void {
    for (const holder of live.filter(({ message }) => this.#holders.has(message.sequence))) {
      const { key, sequence } = holder.message;
      for (const other of live.filter((each) => each !== holder && each.message.key === key)) {
        const isRunning = other.state === 'leased';
        if (isChildOf(other, holder))
          this.#coverage.add('child-ran-in-held-key', Number(isRunning));
        else if (isRunning)
          this.#fail(
            `message ${other.message.sequence} runs while message ${sequence} holds its key`,
          );
        else if (holder.state === 'waiting') this.#coverage.add('key-held');
      }
    }
  }

  #checkSteps(view: QueueView, flow: number): void {
    let isListening = false;
    for (const position of view.flows.positions(flow)) {
      const { name = '', durable, resultDropped } = view.flows.step(flow, position) ?? {};
      const [{ kind, phase } = {}, result] = [durable, view.flows.result(flow, position)];
      if (resultDropped)
        this.#fail(`the result of "${name}" in flow ${flow} was dropped below the limit`);
      if (result && result.length > RESULT_BYTES_MAX) this.#coverage.add('large-result');
      if (kind === 'run' && phase === 'completed') this.#checkOutput(view, flow, name, result);
      if (kind === 'signal' && result) this.#checkReceived(flow, name, result.toString());
      isListening ||= kind === 'signal' && (phase === 'pending' || phase === 'timed-out');
    }
    const [{ length }, [queue]] = [this.#listUnread(flow), view.flows.unreadSignals(flow)];
    if (length !== (queue?.count ?? 0) || (length > 0 && isListening))
      this.#fail(`the job of flow ${flow} cannot receive exactly its ${length} unread signals`);
    if (length > 1) this.#coverage.add('signals-queued');
  }

  #listUnread(flow: number) {
    return [...this.#signals.values()].filter(
      (each) => each.flow === flow && each.wait === undefined,
    );
  }

  #checkReceived(flow: number, wait: string, payload: string): void {
    const signal = this.#signals.get(payload);
    if (signal?.flow === flow && signal.wait === wait) return;
    if (signal === undefined || signal !== this.#listUnread(flow)[0])
      this.#fail(`"${wait}" in flow ${flow} received signal ${payload} twice or out of order`);
    signal.wait = wait;
  }

  /** Compares the unsuperseded output of a step or a handler with its result, which lists what its run has emitted. */
  #checkOutput(view: QueueView, flow: number, step: string, result: Buffer | undefined): void {
    let kept: { section: number; value: Buffer }[] = [];
    for (const event of listOutput(view.outputs, flow).events.filter(
      (each) => each.step === step,
    )) {
      if (event.kind === 'output') kept.push(event);
      else {
        kept = kept.filter(({ section }) => section !== event.section);
        this.#coverage.add(step === '' ? 'handler-output-superseded' : 'step-output-superseded');
      }
    }
    const [stored, emitted] = [
      `[${kept.map(({ value }) => value).join()}]`,
      result?.toString().trim(),
    ];
    if (stored !== emitted)
      this.#fail(
        `the output of ${step || 'the handler'} in flow ${flow} is ${stored}, but its run emitted ${emitted}`,
      );
  }

  #fail(what: string): never {
    throw new InvariantViolated(`entry ${this.#index}: ${what}`);
  }
}
