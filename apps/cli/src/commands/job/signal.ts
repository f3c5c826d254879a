import type { RawJson } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { usageFailure } from '../../failure.ts';
import { ID_HELP } from '../../hints.ts';
import type { Io } from '../../io.ts';
import { parseValue } from '../../job-values.ts';
import { isJson } from '../../message-content.ts';
import { warn } from '../../terminal/text.ts';
import { readText } from '../publish/message-file.ts';

type SignalArguments = [
  topic: string,
  id: string,
  name: string,
  payload: string | undefined,
  options: { readonly append?: true; readonly dedupId?: string },
];

export function addSignalCommand(program: RrmqCommand): void {
  program
    .command('signal <topic> <id> <name>')
    .description('Send a signal, such as an approval, to a job')
    .argument('[payload]', 'JSON or text, or - to read standard input (default: null)')
    .option('--append', 'Add the signal to a queue that the job reads with job.signals()')
    .option(
      '--dedup-id <id>',
      'With --append, ignore the signal if the job already got one with this ID (default: none)',
    )
    .details(`
A signal that arrives before the job waits for it is kept. The first valid
signal of a name wins, so it is safe to repeat the command. The command exits
with code 1 if the wait is over or the job has completed.

With --append, the job receives every signal of the name, in order. Repeating
the command then sends another signal, unless you pass the same --dedup-id.

${ID_HELP}

Examples:
  $ rrmq signal documents 7-1041 approved
  $ rrmq signal documents dedup:doc-17 approved '{"by":"legal"}'
  $ rrmq signal chats dedup:chat-7 message 'Hello' --append --dedup-id turn-1`)
    .runConnected(
      async (
        { io, client, output, gracefulCall },
        ...[topic, id, name, text, { append, dedupId }]: SignalArguments
      ) => {
        if (dedupId !== undefined && !append)
          throw usageFailure(
            '--dedup-id can only be used with --append.',
            'Add --append, or remove --dedup-id.',
          );
        const payload = await readPayload(io, text);
        const { duplicate } = await client
          .topic(topic)
          .signal(id, name, payload, { ...gracefulCall, append, dedupId });
        if (output.isJson) return output.record({ topic, id, name, duplicate }, []);
        if (duplicate && dedupId !== undefined)
          return warn(io, `Job ${id} already has a signal with the dedup ID "${dedupId}".`);
        if (append) return output.note(`Appended the signal "${name}" to job ${id}.`);
        if (duplicate)
          return warn(
            io,
            `Job ${id} already has the signal "${name}". This one can be used only if the earlier one is invalid.`,
          );
        return output.note(`Sent the signal "${name}" to job ${id}.`);
      },
    );
}

/** Reads the payload. A signal cannot be replaced, so a broken object or array is an error. */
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
  return parseValue(io, text, 'The payload');
}
