import { RawJson } from '@rrmq/client';
import type { RrmqCommand } from '../command.ts';
import { usageFailure } from '../failure.ts';
import { ID_HELP } from '../hints.ts';
import type { Io } from '../io.ts';
import { jsonTextOf } from '../job-values.ts';
import { isJson } from '../message-content.ts';
import { warn } from '../terminal/text.ts';
import { readText } from './publish/message-file.ts';

type SignalArguments = [topic: string, id: string, name: string, payload: string | undefined];

export function addSignalCommand(program: RrmqCommand): void {
  program
    .command('signal <topic> <id> <name>')
    .description('Send a signal, such as an approval, to a job')
    .argument('[payload]', 'JSON or text, or - to read standard input (default: null)')
    .details(`
A signal that arrives before the job waits for it is kept. The first valid
signal of a name wins, so it is safe to repeat the command. The command exits
with code 1 if the wait has timed out or the job has completed.

${ID_HELP}

Examples:
  $ rrmq signal documents 7-1041 approved
  $ rrmq signal documents dedup:doc-17 approved '{"by":"legal"}'`)
    .runConnected(
      async ({ io, client, output, gracefulCall }, ...[topic, id, name, text]: SignalArguments) => {
        const payload = await readPayload(io, text);
        const { duplicate } = await client.topic(topic).signal(id, name, payload, gracefulCall);
        if (output.isJson) return output.record({ topic, id, name, duplicate }, []);
        if (duplicate)
          return warn(
            io,
            `Job ${id} already has the signal "${name}". This one can be used only if the earlier one is invalid.`,
          );
        return output.note(`Sent the signal "${name}" to job ${id}.`);
      },
    );
}

/** Reads the payload. A signal cannot be replaced, so a likely mistake is an error instead of being sent as text. */
async function readPayload(io: Io, argument = 'null'): Promise<RawJson> {
  const text = argument === '-' ? (await readText(io, undefined)).replace(/\r?\n$/, '') : argument;
  if (text === '')
    throw usageFailure(
      'The payload is empty.',
      'To send a signal without a payload, omit the argument.',
    );
  if (/^\s*[[{]/.test(text) && !isJson(text))
    throw usageFailure(
      'The payload is not valid JSON.',
      'Check its quotes. To send it as text, write it as a JSON string.',
    );
  return new RawJson(jsonTextOf(text));
}
