import { JobFailed, RrmqError } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { Failure, exitCodes } from '../../failure.ts';
import { ID_HELP, idArgument, topicArgument } from '../../hints.ts';
import { textOf, withExactValues } from '../../message-content.ts';
import type { Output } from '../../output.ts';
import type { Session } from '../../session.ts';
import { onOneLine } from '../../terminal/text.ts';
import { parseDuration } from '../../units.ts';

export interface WaitOptions {
  readonly waitTimeout?: number;
}

export function addWaitTimeout(command: RrmqCommand): RrmqCommand {
  return command.option(
    '--wait-timeout <duration>',
    'Stop waiting after this long and exit with code 5, e.g. 5m (default: no limit)',
    parseDuration,
  );
}

export function addWaitCommand(program: RrmqCommand): void {
  const command = program
    .command('wait <topic> <id>')
    .description('Wait until a job is completed, and print its result');
  addWaitTimeout(command)
    .details(`
The topic needs retention. The command exits with code 1 if the job becomes
a dead letter or expires, and with code 3 if it was canceled or is gone. It also
exits with code 1 if the job completed but its result could not be stored.

${ID_HELP}

Examples:
  $ rrmq wait invoices 7-1041
  $ rrmq wait invoices "$(rrmq publish invoices --print-ids -f order.json)"`)
    .runConnected(async (session, topic: string, id: string, options: WaitOptions) => {
      if (options.waitTimeout === undefined)
        await requireContact(
          session.client.topics.get(topic, session.call),
          `job ${id}`,
          `rrmq wait ${topicArgument(topic)} ${idArgument(id)}`,
        );
      await waitForResult(session, topic, id, options);
    });
}

/** Fails if a first request cannot reach the cluster. With a wrong URL, a wait without a limit would never end. */
export async function requireContact(
  request: Promise<unknown>,
  what: string,
  resume: string,
): Promise<void> {
  await request.catch((error: unknown) => {
    if (error instanceof RrmqError && error.retryable) throw unfinished(error, what, resume);
  });
}

/** Waits for a message and prints its result. */
export async function waitForResult(
  { client, output, call }: Session,
  topic: string,
  id: string,
  { waitTimeout: timeoutMs }: WaitOptions,
): Promise<void> {
  const address = `${topicArgument(topic)} ${idArgument(id)}`;
  const result = await client
    .topic(topic)
    .waitFor(id, { ...call, timeoutMs })
    .catch((error: unknown) => {
      if (error instanceof RrmqError && error.code === 'result-dropped')
        throw new Failure(
          `${onOneLine(error.reason)} [${error.code}]`,
          'Change the handler so that it returns a result that can be stored.',
        );
      if (!(error instanceof JobFailed))
        throw unfinished(error, `job ${id}`, `rrmq wait ${address}`);
      const hint = error.job.removed
        ? 'The job no longer exists. To retry it, publish it again.'
        : `Run \`rrmq show ${address}\` to see its failure history.`;
      throw new Failure(onOneLine(error.message), hint);
    });
  await printResult(output, { topic, id, result }, `Job ${id} completed without a result.`);
}

/** Replaces an error that only ended the wait with one that says how to resume. Returns other errors unchanged. */
export function unfinished(error: unknown, what: string, resume: string): unknown {
  if (!(error instanceof RrmqError) || !(error.retryable || error.code === 'aborted')) return error;
  const hint = `Nothing was canceled. Run \`${resume}\` to keep waiting.`;
  if (error.code === 'aborted')
    return new Failure(`Stopped waiting for ${what}.`, hint, exitCodes.interrupted);
  const how = error.code === 'timeout' ? 'Timed out' : 'Lost contact with the cluster while';
  return new Failure(`${how} waiting for ${what}. [${error.code}]`, hint, exitCodes.unknown);
}

/** Prints a result like a message body. `-o json` and `-o jsonl` print the whole record instead. */
export function printResult(
  output: Output,
  record: Readonly<Record<string, unknown>> & { readonly result: unknown },
  withoutResult: string,
): Promise<void> {
  if (output.isJson) return output.record(withExactValues(record), []);
  if (record.result === undefined) return output.note(withoutResult);
  return output.messages<unknown>(textOf).add(record.result);
}
