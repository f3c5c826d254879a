import { type QueueResult, messageId } from '@rrmq/queue';
import { type DecodedPlainCommand, tokenWords } from '@rrmq/queue/internal';
import type { Coverage } from '../../coverage.ts';
import { isJobTopic } from '../../job-topics.ts';
import { type Step, balanceViolation } from '../rules.ts';
import { ArrivalAudit } from './arrival-audit.ts';
import { CompletionAudit } from './completion-audit.ts';
import { FlowAudit } from './flow-audit.ts';
import {
  type JobEntry,
  NO_JOBS,
  type Settling,
  fail,
  messagesIn,
  readJobState,
} from './job-entry.ts';
import { checkRetention } from './retention-rules.ts';
import { checkRetries } from './retry-rules.ts';

const STATES = ['ready', 'leased', 'delayed', 'dead', 'waiting', 'completed'] as const;

/**
 * Audits the topics that use job features. One entry can change many of their messages without naming any, so this
 * audit reads the topics after each entry and checks that the commands so far explain every difference.
 */
export class JobAudit {
  readonly #coverage: Coverage;
  readonly #arrivals: ArrivalAudit;
  readonly #completions: CompletionAudit;
  readonly #flows: FlowAudit;
  /** The deliveries by decoded token. */
  readonly #leases = new Map<string, Pick<Settling, 'id' | 'leasedAt'>>();
  #state = NO_JOBS;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
    this.#arrivals = new ArrivalAudit(coverage);
    this.#completions = new CompletionAudit(coverage);
    this.#flows = new FlowAudit(coverage);
  }

  applied(command: DecodedPlainCommand, result: QueueResult, now: Step): void {
    const isRelevant = 'topic' in command ? isJobTopic(command.topic) : this.#state !== NO_JOBS;
    if (!isRelevant) return;
    const [before, after] = [this.#state, readJobState(now.view)];
    const settlings = this.#settlingsOf(command, result, now);
    const entry = { command, result, now, before, after, settlings };
    this.#state = after;
    this.#arrivals.applied(entry);
    const completions = this.#completions.applied(entry);
    this.#flows.applied(entry, completions);
    checkRetention(entry, completions, this.#coverage);
    checkRetries(entry, this.#coverage);
    checkCounters(entry);
  }

  /** Pairs a command's settlements with their messages, and remembers the tokens that the command issued. */
  #settlingsOf(command: DecodedPlainCommand, result: QueueResult, { at }: Step): Settling[] {
    if (!('settle' in command) || !('settled' in result)) return [];
    for (const { token, message } of result.kind === 'received' ? result.deliveries : []) {
      const id = messageId(result.topicNumber, message.sequence);
      this.#leases.set(tokenWords(token).join(), { id, leasedAt: at });
    }
    return command.settle.flatMap((item, position) => {
      const [lease, settled] = [this.#leases.get(item.token.join()), result.settled[position]];
      return lease && settled ? [{ ...lease, item, result: settled }] : [];
    });
  }
}

function checkCounters(entry: JobEntry): void {
  for (const topic of entry.after.topics.values()) {
    const { name, stats } = topic;
    const wrong = balanceViolation(stats);
    if (wrong !== undefined) fail(entry, `${name}: ${wrong}`);
    const messages = messagesIn(entry.after, topic);
    for (const state of STATES) {
      const { length } = messages.filter((each) => each.state === state);
      if (length !== (stats[state] ?? 0))
        fail(entry, `${name} counts ${stats[state]} ${state} messages, but lists ${length}`);
    }
  }
}
