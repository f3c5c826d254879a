import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { PATIENCE_MS } from '@rrmq/test-support/until';
import { ExitCode } from '../../src/process/node-failure.ts';

const program = fileURLToPath(new URL('../../bin/rrmq-node.js', import.meta.url));

/** Runs a command with private process IDs and a private network, as a container would. */
const inContainer = (...command: string[]) =>
  spawnSync('unshare', ['--pid', '--net', '--kill-child', '--mount-proc', ...command], {
    encoding: 'utf8',
    timeout: PATIENCE_MS,
    killSignal: 'SIGKILL',
  });

const hasNamespaces = inContainer('true').status === 0;
if (!hasNamespaces)
  process.stderr.write('Shared volumes are not tested without root and unshare.\n');

(hasNamespaces ? describe : describe.skip)('a second container on the same volume', () => {
  it('cannot open the data directory until the node that uses it has exited', async () => {
    await using cluster = await TestCluster.start(1);
    const verify = () => inContainer(process.execPath, program, 'verify', cluster.dataDirectory(0));

    expect(verify()).toMatchObject({
      status: ExitCode.dataDirectory,
      stderr: expect.stringContaining('is in use by another process'),
    });
    await cluster.node(0).kill();
    expect(verify().status).toBe(ExitCode.done);
  });
});
