import type { RrmqCommand } from '../../command.ts';
import { ID_HELP } from '../../hints.ts';

interface Replayed {
  readonly original: string;
  readonly topic: string;
  readonly id: string;
}

export function addReplayCommand(program: RrmqCommand): void {
  program
    .command('replay <topic> <id...>')
    .description('Publish copies of completed jobs')
    .option('--to <topic>', 'Destination topic (default: the same topic)')
    .details(`
Prints the ID of each copy, and stops at the first error. The completed jobs
are kept. To retry a dead letter, use \`rrmq dead redrive\` instead.

${ID_HELP}

Examples:
  $ rrmq replay invoices 7-1041
  $ rrmq replay invoices 7-1041 7-1055 --to invoices-debug`)
    .runConnected(async (session, topic: string, ids: string[], { to }: { to?: string }) => {
      const { client, output, call } = session;
      const list = output.list<Replayed>((row) =>
        output.isInteractive ? `Replayed ${row.original} as ${row.id} in "${row.topic}".` : row.id,
      );
      try {
        for (const original of new Set(ids)) {
          const { id } = await client.topic(topic).replay(original, { ...call, to });
          await list.add({ original, topic: to ?? topic, id });
        }
      } finally {
        await list.end();
      }
    });
}
