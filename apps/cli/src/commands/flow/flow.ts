import type { FlowStep, FlowSummary } from '@rrmq/client';
import { flowStates, parseBody, publishFlowBodySchema } from '@rrmq/contract';
import type { RrmqCommand } from '../../command.ts';
import { Failure } from '../../failure.ts';
import { topicArgument } from '../../hints.ts';
import { EXACT_BODIES } from '../../message-content.ts';
import type { Context, Session } from '../../session.ts';
import { field } from '../../terminal/drawing.ts';
import { onOneLine } from '../../terminal/text.ts';
import { formatQuantity, parseDelay, parseInteger } from '../../units.ts';
import { type FileFormat, readMessageFile } from '../publish/message-file.ts';
import { type DestroyOptions, confirm } from '../purge.ts';
import { type WaitOptions, addWaitTimeout, printResult, unfinished } from '../wait.ts';
import { flowColumns, rootFailureOf, showFlow, showStep } from './views.ts';

export function addFlowCommands(program: RrmqCommand): void {
  const flow = program
    .command('flow')
    .description('Publish and inspect messages that depend on each other');
  addPublish(flow);
  addList(flow);
  flow
    .command('show <flow> [step]')
    .description('Show the steps of a flow, or one step with its result')
    .details(`
Examples:
  $ rrmq flow show flow-12
  $ rrmq flow show flow-12 total -o json | jq .result`)
    .runConnected(async (session, id: string, step: string | undefined) => {
      const { client, call } = session;
      if (step === undefined) return showFlow(session, await client.flows.get(id, call));
      return showStep(session, await client.flows.step(id, step, call));
    });
  addWaitTimeout(flow.command('wait <flow>'))
    .description("Wait until a flow has finished, and print its last step's result")
    .details(`
The command exits with code 1 if any step has failed.

Examples:
  $ rrmq flow wait flow-12 --wait-timeout 10m`)
    .runConnected(waitForFlow);
  flow
    .command('cancel <flow>')
    .description('Delete the unfinished steps and dead letters of a flow')
    .option('--yes', 'Skip the confirmation prompt')
    .option('--dry-run', 'Count the steps without canceling them')
    .details(`
Examples:
  $ rrmq flow cancel flow-12 --yes`)
    .runConnected(cancel);
}

interface PublishOptions extends WaitOptions {
  readonly retention?: number;
  readonly idempotencyKey?: string;
  readonly wait?: true;
}

function addPublish(flow: RrmqCommand): void {
  const command = flow
    .command('publish')
    .description('Publish all steps of a flow atomically, and print its ID')
    .argument('[file]', 'JSON file with the steps; to read standard input, omit this argument')
    .option(
      '--retention <duration>',
      "How long to keep the finished flow and its results (default: the file's retentionMs, or 24h)",
      parseDelay,
    )
    .option(
      '--idempotency-key <key>',
      'Key that makes it safe to repeat the command shortly afterward (default: none)',
    )
    .option('--wait', "Wait until the flow has finished, and print its last step's result");
  addWaitTimeout(command)
    .details(`
The file holds an array of steps, one step per line, or {"messages": [...]}.
Each step needs "name", "topic" and "body". A step waits for the steps that it
names in "after", and fails if one of them fails, unless "runAnyway" is true.
Steps also accept message fields such as "key", "delayMs" and "maxFailures".

  [
    { "name": "render", "topic": "pdfs", "body": { "order": 4711 } },
    { "name": "send", "topic": "emails", "body": {}, "after": ["render"] }
  ]

Examples:
  $ rrmq flow publish invoice.json
  $ ./plan-steps | rrmq flow publish --wait`)
    .run(publish);
}

const flowFormat: FileFormat = {
  noun: 'Step',
  problemOf: (document) => {
    const parsed = parseBody(publishFlowBodySchema, document);
    return parsed.ok ? undefined : parsed.text;
  },
  hint: 'Run `rrmq flow publish --help` to see the format.',
};

async function publish(
  { io, connect }: Context,
  file: string | undefined,
  options: PublishOptions,
) {
  const { messages, document } = await readMessageFile<FlowStep>(io, file ?? '-', flowFormat);
  const { retention: retentionMs = document['retentionMs'] as number | undefined } = options;
  const { idempotencyKey, wait, waitTimeout } = options;
  const session = connect(EXACT_BODIES);
  const { client, output, gracefulCall } = session;
  const flow = await client.flows.publish(messages, {
    ...gracefulCall,
    retentionMs,
    idempotencyKey,
  });
  if ((wait ?? waitTimeout) !== undefined) return waitForFlow(session, flow.id, options);
  if (!output.isInteractive) return output.record(flow, [field('id')]);
  return output.note(`Published ${flow.id} with ${formatQuantity(messages.length, 'step')}.`);
}

interface ListOptions {
  readonly state?: FlowSummary['state'];
  readonly number: number;
}

function addList(flow: RrmqCommand): void {
  flow
    .command('ls')
    .description('List flows, newest first')
    .choice('--state <state>', 'Only list flows in this state (default: all states)', flowStates)
    .option('-n, --number <n>', 'Maximum number of flows', parseInteger(1, 10_000), 50)
    .details(`
A flow is named after its last step. Piped output contains only the flow IDs.

Examples:
  $ rrmq flow ls
  $ rrmq flow ls --state failed -o jsonl`)
    .runConnected(async ({ client, output, call }, { state, number }: ListOptions) => {
      const rows: FlowSummary[] = [];
      for await (const each of client.flows.list({ ...call, state }))
        if (rows.push(each) === number) break;
      if (rows.length === 0 && output.isInteractive)
        return output.note(`There are no ${state === undefined ? '' : `${state} `}flows.`);
      return output.records(rows, output.isTable ? flowColumns : [field('id')]);
    });
}

async function waitForFlow(session: Session, id: string, options: WaitOptions): Promise<void> {
  const { client, output, call } = session;
  const flow = await client.flows
    .wait(id, { ...call, timeoutMs: options.waitTimeout })
    .catch((error: unknown) => {
      throw unfinished(error, id, `rrmq flow wait ${id}`);
    });
  const cause = rootFailureOf(flow);
  if (cause === undefined) {
    const { name: step, result } = await client.flows.step(id, flow.name, call);
    return printResult(output, { id, step, result }, `${id} completed without a result.`);
  }
  const [reason = ''] = (cause.reason ?? `The step is ${cause.state}.`).split('\n');
  const redrive = ` To resume the flow, run \`rrmq dead redrive ${topicArgument(cause.topic)} ${cause.id}\`.`;
  throw new Failure(
    onOneLine(`Step "${cause.name}" of ${id} failed: ${reason}`),
    `Run \`rrmq flow show ${id}\` to see all steps.${cause.state === 'dead' ? redrive : ''}`,
  );
}

async function cancel(
  session: Session,
  id: string,
  { yes, dryRun }: DestroyOptions,
): Promise<void> {
  const { io, client, output, call } = session;
  const countOpen = async (): Promise<number> => {
    const { steps } = await client.flows.get(id, call);
    return steps.filter(({ state }) => state !== 'completed' && state !== 'removed').length;
  };
  if (!yes && !dryRun)
    await confirm(io, `Cancel ${formatQuantity(await countOpen(), 'step')} of ${id}?`);
  const result = dryRun ? { cancelled: await countOpen() } : await client.flows.cancel(id, call);
  if (!output.isInteractive) return output.record(result, [field('cancelled')]);
  return output.note(
    `${dryRun ? 'Would cancel' : 'Canceled'} ${formatQuantity(result.cancelled, 'step')} of ${id}.`,
  );
}
