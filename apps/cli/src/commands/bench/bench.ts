import type { RrmqCommand } from '../../command.ts';
import { parseBytes, parseDuration, parseInteger } from '../../units.ts';
import { benchFailover } from './failover.ts';
import { type Load, benchPipeline, benchPut } from './throughput.ts';

export function addBenchCommands(program: RrmqCommand): void {
  const bench = program
    .command('bench')
    .description('Measure throughput, latency and failover time');
  addLoad(bench, 'put', 64, 'publishes')
    .description('Measure the latency of concurrent publishes of single jobs')
    .runConnected(benchPut);
  addLoad(bench, 'pipeline', 2, 'producer-consumer pairs')
    .description('Measure batch throughput and publish-to-receive latency')
    .run(({ connect }, load: Load) => benchPipeline(connect(), load));

  bench
    .command('failover')
    .description('Measure failover time by killing the leader of a temporary cluster')
    .option('--rounds <n>', 'Number of times to kill the leader', parseInteger(1, 1000), 10)
    .option('--nodes <n>', 'Number of nodes, 3 to 9', parseInteger(3, 9), 3)
    .option('--base-port <port>', 'Port of the first node', parseInteger(1, 65_000), 7501)
    .details(`
Starts a temporary cluster on this machine and removes it afterward. Existing
clusters are not affected. Of the server's variables, the nodes apply only
RRMQ_HEARTBEAT_MS, RRMQ_ELECTION_TIMEOUT_MS, RRMQ_MEMORY_BYTES and
RRMQ_RESERVE_BYTES.

Examples:
  $ rrmq bench failover
  $ rrmq bench failover --nodes 5 --rounds 30`)
    .run(benchFailover);
}

function addLoad(
  bench: RrmqCommand,
  name: string,
  concurrency: number,
  clients: string,
): RrmqCommand {
  return bench
    .command(name)
    .option(
      '-c, --concurrency <n>',
      `Number of concurrent ${clients}`,
      parseInteger(1, 1000),
      concurrency,
    )
    .option('-d, --duration <duration>', 'How long to run (default: 5s)', parseDuration, 5000)
    .option(
      '--size <size>',
      'Size of each job, in bytes or with a unit such as 1KiB (default: 100B)',
      parseBytes,
      100,
    ).details(`
Runs against the cluster at --url, using a temporary topic that is deleted
afterward. The load will slow down other clients of that cluster. Press Ctrl-C
to stop early and print the results so far.

Examples:
  $ rrmq bench ${name}
  $ rrmq bench ${name} -c 256 -d 30s --size 1KiB
  $ rrmq bench ${name} -o json | jq .perSecond`);
}
