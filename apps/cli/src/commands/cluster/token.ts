import type { TokenInfo } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import type { Session } from '../../session.ts';
import { type Column, field } from '../../terminal/drawing.ts';
import { parseLongDuration } from '../../units.ts';

export function addTokenCommands(program: RrmqCommand): void {
  const token = program.command('token').description('Create, list and revoke client tokens');

  token
    .command('create')
    .description('Create a client token and print it (shown only once)')
    .argument('<name>', 'Name that identifies the client')
    .argument(
      '<scope...>',
      'Permissions: publish:TOPIC, read:TOPIC, receive:TOPIC, control:TOPIC, manage:TOPIC, metrics or admin',
    )
    .option(
      '--ttl <duration>',
      'Time until the token expires, e.g. 90d (default: never)',
      parseLongDuration,
    )
    .option('--access-key', 'Print the token as AWS credentials for SQS and SNS clients')
    .details(`
TOPIC may end in * to match a prefix. Clients send the token with every request.
Use RRMQ_TOKEN or --token-file with this CLI, the token option with the SDK, and
an Authorization: Bearer header with other HTTP clients.

The read scope shows jobs and problems, but cannot take or change a job. The
receive scope includes it. The control scope changes, cancels and retries jobs
by ID, and manages schedules. The manage scope includes it, and can also change,
purge and delete the topic. The metrics scope shows the counts of all topics at
/metrics, but no job.

Examples:
  $ rrmq token create billing 'publish:orders.*' receive:invoices --ttl 90d
  $ rrmq token create web publish:reports read:reports control:reports
  $ rrmq token create support 'read:*'
  $ rrmq token create prometheus metrics > prometheus.token
  $ rrmq token create operator admin > operator.token
  $ rrmq token create celery 'publish:*' 'receive:*' --access-key > celery.env`)
    .runConnected(create);

  token
    .command('ls')
    .description('List client tokens without their secrets')
    .details(`
Examples:
  $ rrmq token ls
  $ rrmq token ls -o jsonl | jq -r 'select(.expired).id' \\
      | xargs -r rrmq token rm`)
    .runConnected(async ({ client, output, call }) => {
      const tokens: TokenInfo[] = [];
      for await (const each of client.tokens.list(call)) tokens.push(each);
      await output.records(tokens, columns);
    });

  token
    .command('rm')
    .description('Revoke tokens and end any waiting requests that use them')
    .argument('<id...>', 'Token IDs, as shown by `rrmq token ls`')
    .details(`
Examples:
  $ rrmq token rm 3f9a1c0b77de`)
    .runConnected(async ({ client, output, call }, ids: string[]) => {
      for (const id of ids) {
        await client.tokens.delete(id, call);
        await output.note(`Revoked token ${id}.`);
      }
    });
}

interface CreateOptions {
  readonly ttl?: number;
  readonly accessKey?: true;
}

async function create(session: Session, name: string, scopes: string[], options: CreateOptions) {
  const { ttl: ttlMs, accessKey } = options;
  const { client, output, gracefulCall } = session;
  // Let the request finish after Ctrl-C, because a token that is created but never printed is useless.
  const created = await client.tokens.create({ name, scopes, ttlMs, accessKey }, gracefulCall);
  if (accessKey === undefined || output.isJson) await output.record(created, [field('token')]);
  else
    await output.text(
      `AWS_ACCESS_KEY_ID=${created.accessKeyId}\nAWS_SECRET_ACCESS_KEY=${created.secretAccessKey}\n`,
    );
  await output.note(
    `Save this token now. It will not be shown again. To revoke it, run \`rrmq token rm ${created.id}\`.`,
  );
}

const columns: readonly Column<TokenInfo>[] = [
  field('id'),
  field('name'),
  { title: 'scopes', text: ({ scopes }) => scopes.join(' ') },
  field('createdAt', 'created'),
  {
    title: 'expires',
    text: ({ expiresAt, expired }) => (expired ? 'expired' : (expiresAt ?? 'never')),
  },
];
