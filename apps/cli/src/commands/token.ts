import type { TokenInfo } from '@rrmq/client';
import { Argument } from 'commander';
import type { RrmqCommand } from '../command.ts';
import type { Session } from '../session.ts';
import { type Column, field } from '../terminal/drawing.ts';
import { parseLongDuration } from '../units.ts';

/** `rrmq token …` */
export function addTokenCommands(program: RrmqCommand): void {
  const token = program.command('token').description('say who may call, and for what');

  token
    .command('create')
    .description('make a token and print it, this once')
    .argument('<name>', 'who will have it')
    .argument('<scope...>', 'publish:TOPIC, receive:TOPIC, manage:TOPIC, or admin')
    .option(
      '--ttl <duration>',
      'how long it works; default: until it is removed',
      parseLongDuration,
    )
    .details(`
TOPIC may end in *. Clients send the token with each call: RRMQ_TOKEN or
--token-file here, { token } in the SDK, Authorization: Bearer elsewhere.

Examples:
  $ rrmq token create billing 'publish:orders.*' receive:invoices --ttl 90d
  $ rrmq token create operator admin > operator.token`)
    .runConnected(create);

  token
    .command('ls')
    .description('list tokens, without their secrets')
    .details(`
Examples:
  $ rrmq token ls
  $ rrmq token ls -o jsonl | jq -r 'select(.expired).id' | xargs rrmq token rm`)
    .runConnected(async ({ client, output, call }) => {
      const tokens: TokenInfo[] = [];
      for await (const each of client.tokens.list(call)) tokens.push(each);
      await output.records(tokens, columns);
    });

  token
    .command('rm')
    .description('end tokens: they let nobody in any more, and what waits with them ends')
    .argument('<id...>', 'ids as `rrmq token ls` shows them')
    .details(`
Examples:
  $ rrmq token rm 3f9a1c0b77de`)
    .runConnected(async ({ client, output, call }, ids: string[]) => {
      for (const id of ids) {
        await client.tokens.delete(id, call);
        await output.note(`${id} lets nobody in any more`);
      }
    });

  token
    .command('require')
    .description('say whether every call needs a token')
    .addArgument(new Argument('<on|off>').choices(['on', 'off']))
    .details(`
Give every client its token first: one that is sent is judged already, so
mistakes show. Tokens can be required only by somebody who comes with one that
allows admin, or with the admin token.

Examples:
  $ rrmq token require on --token-file operator.token
  $ rrmq token require off --token-file operator.token`)
    .runConnected(async ({ client, output, call }, answer: 'on' | 'off') => {
      await client.tokens.require(answer === 'on', call);
      const now = answer === 'on' ? 'every call needs a token now' : 'no call needs a token now';
      await output.note(now);
    });
}

async function create(session: Session, name: string, scopes: string[], { ttl }: { ttl?: number }) {
  const { client, output, lastCall } = session;
  // Not aborted at Ctrl-C: a token that was created and never shown is useless.
  const made = await client.tokens.create({ name, scopes, ttlMs: ttl }, lastCall);
  await output.record(made, [field('token')]);
  await output.note(`keep it, it is not shown again; \`rrmq token rm ${made.id}\` ends it`);
}

const columns: readonly Column<TokenInfo>[] = [
  field('id'),
  field('name'),
  { title: 'allows', text: ({ scopes }) => scopes.join(' ') },
  field('createdAt', 'created'),
  {
    title: 'expires',
    text: ({ expiresAt, expired }) => (expired ? 'expired' : (expiresAt ?? 'never')),
  },
];
