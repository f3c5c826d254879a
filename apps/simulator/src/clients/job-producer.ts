import { has } from '@rrmq/contract/features';
import type { QueueView } from '@rrmq/queue';
import type { NewFlow, NewStep, PlainCommand } from '@rrmq/queue/internal';
import { JOB_TOPICS, supportsJobs } from '../job-topics.ts';
import { type Client, requireResult } from './client.ts';
import { JobMessages, type JobPace, repeat } from './job-client.ts';

const FLOW_CHANCE = 0.55;
const BATCH_CHANCE = 0.25;
const BATCH_FLOWS_MAX = 3;
const STEPS_MAX = 6;

/** The producer is this many times slower than a worker, so that most flows finish. */
const SLOWDOWN = 4;

const EXPECTED_ERRORS = [
  'duplicate-of-dead-letter',
  'unknown-topic',
  'paused',
  'topic-full',
] as const;

/** A client that publishes random flows, and messages that override the retry policy. */
export class JobProducer {
  readonly #client: Client;
  readonly #messages: JobMessages;

  constructor(client: Client) {
    this.#client = client;
    this.#messages = new JobMessages(client);
  }

  start({ thinkMs }: JobPace): void {
    const client = this.#client;
    repeat(client, thinkMs * SLOWDOWN, (view, done) => {
      const isFlow = supportsJobs(view) && client.random.chance(FLOW_CHANCE);
      const command = isFlow ? this.#publishFlows(view) : this.#publish(view);
      client.retry(client.random.chance(0.3) ? client.once(command) : command, (result) => {
        requireResult(command.kind, result, EXPECTED_ERRORS);
        if (result.ok && result.kind === 'flow-batch-published')
          for (const each of result.flows)
            if (each) requireResult('a batched flow', each, EXPECTED_ERRORS);
        client.log('jobs', `${command.kind}: ${result.ok ? 'done' : result.code}`);
        done();
      });
    });
  }

  #publish(view: QueueView): PlainCommand {
    const { random } = this.#client;
    const isPlain = random.chance(0.3);
    const messages = Array.from({ length: random.between(1, 3) }, () =>
      isPlain ? this.#messages.plain() : this.#messages.deduplicated(view),
    );
    return { kind: 'publish', topic: random.pick(JOB_TOPICS), producer: undefined, messages };
  }

  #publishFlows(view: QueueView): PlainCommand {
    const { random } = this.#client;
    if (!has(view, 'flowBatches') || !random.chance(BATCH_CHANCE))
      return { kind: 'publish-flow', ...this.#flow(view) };
    const flows = Array.from({ length: random.between(2, BATCH_FLOWS_MAX) }, () =>
      random.chance(0.1) ? undefined : this.#flow(view),
    );
    return { kind: 'publish-flow-batch', flows };
  }

  #flow(view: QueueView): NewFlow {
    const { random } = this.#client;
    const size = random.between(2, STEPS_MAX);
    // A step may depend on a later one, because the order in the command must not matter.
    const isReversed = random.chance(0.2);
    const positions = Array.from({ length: size }, (_, position) => position);
    const steps = positions.map((position): NewStep => {
      const candidates = isReversed ? positions.slice(position + 1) : positions.slice(0, position);
      return {
        name: `step-${position}`,
        topic: random.pick(JOB_TOPICS),
        after: candidates.filter(() => random.chance(0.5)),
        runAnyway: random.chance(0.25),
        message: this.#messages.varied(view),
      };
    });
    return { steps, retentionMs: random.pick([0, 800, 5_000]) };
  }
}
