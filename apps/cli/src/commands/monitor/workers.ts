import type { WorkerInfo } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { type Column, field, numeric } from '../../terminal/drawing.ts';
import { formatSince } from '../../units.ts';

export function addWorkersCommand(program: RrmqCommand): void {
  program
    .command('workers')
    .description('List the connected workers and the jobs that they hold')
    .option('--topic <topic>', 'Only list the workers of this topic (default: all topics)')
    .details(`
The leader keeps this list in memory, so the counts restart after a failover.
Use -o json to get each worker's address and the IDs of its jobs. To name
the workers of \`rrmq work\` and \`rrmq forward\`, pass --name to those commands.

Examples:
  $ rrmq workers
  $ rrmq workers --topic orders -o json | jq '.[].topics[].ids'`)
    .runConnected(async ({ client, output, call }, { topic }: { readonly topic?: string }) => {
      const workers = await client.workers({ ...call, topic });
      if (workers.length > 0 || !output.isInteractive)
        return output.records(workers, columnsOf(output.isTable));
      return output.note(`No workers are connected${topic === undefined ? '' : ` to "${topic}"`}.`);
    });
}

function columnsOf(isTable: boolean): Column<WorkerInfo>[] {
  return [
    field('name', 'worker'),
    { title: 'topics', text: ({ topics }) => topics.map(({ topic }) => topic).join(',') },
    {
      title: 'held',
      text: ({ topics }) => String(topics.reduce((sum, { held }) => sum + held, 0)),
      align: 'right',
    },
    numeric('acked'),
    { ...numeric('failed'), color: ({ failed }) => failed > 0 && 'yellow' },
    {
      title: 'last seen',
      text: ({ lastSeenAt }) => (isTable ? `${formatSince(lastSeenAt)} ago` : lastSeenAt),
      align: 'right',
    },
  ];
}
