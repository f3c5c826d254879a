import type { RrmqCommand } from '../../command.ts';
import { parseBytes, parseDuration, parseWhole } from '../../units.ts';
import { benchFailover } from './failover.ts';
import { benchPipeline, benchPut } from './throughput.ts';

/** `rrmq bench …` */
export function addBenchCommands(program: RrmqCommand): void {
  const bench = program.command('bench').description('measure a cluster');
  addLoad(bench, 'put', 64)
    .description('publish one by one, many at once, and show how long each took')
    .runConnected(benchPut);
  addLoad(bench, 'pipeline', 2)
    .description('publish and consume in batches, and show how long messages were on their way')
    .runConnected(benchPipeline);

  bench
    .command('failover')
    .description('kill leaders of a cluster of its own, and show how long publishes had to wait')
    .option('--rounds <n>', 'how many times (default: 10)', parseWhole(1, 1000), 10)
    .option('--nodes <n>', 'how many nodes (default: 3)', parseWhole(3, 9), 3)
    .option(
      '--base-port <port>',
      'port of the first node (default: 7501)',
      parseWhole(1, 65_000),
      7501,
    )
    .details(`
Starts nodes on this machine, with data in a temporary folder, and ends them. No
other cluster is touched.

Examples:
  $ rrmq bench failover
  $ rrmq bench failover --nodes 5 --rounds 30`)
    .run(benchFailover);
}

function addLoad(bench: RrmqCommand, name: string, concurrency: number): RrmqCommand {
  return bench
    .command(name)
    .option(
      '-c, --concurrency <n>',
      `so many at once (default: ${concurrency})`,
      parseWhole(1, 1000),
      concurrency,
    )
    .option('-d, --duration <duration>', 'how long (default: 5s)', parseDuration, 5000)
    .option('--size <size>', 'bytes of a message (default: 100)', parseBytes, 100).details(`
Works on the cluster named by --url, in a topic of its own, which it deletes at
the end. The load is real: others who use the cluster will notice. Ctrl-C ends
it early, with the figures so far.

Examples:
  $ rrmq bench ${name}
  $ rrmq bench ${name} -c 256 -d 30s --size 1KiB
  $ rrmq bench ${name} -o json | jq .perSecond`);
}
