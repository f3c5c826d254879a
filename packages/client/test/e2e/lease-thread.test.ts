import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import * as net from 'node:net';
import { pipeline } from 'node:stream';
import * as tls from 'node:tls';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findProgram } from '@rrmq/test-support/browser';
import { testCertificate, testKey } from '@rrmq/test-support/test-certificate';
import { TestCluster } from '@rrmq/test-support/test-cluster';
import { type BuildOptions, build } from 'esbuild';

const BUILT_SDK = fileURLToPath(new URL('../../dist/index.js', import.meta.url));

let cluster: TestCluster;
/** A gateway whose certificate is not among the bundled CAs. */
let gateway: tls.Server;
let secureUrl: string;
let caFile: string;
let workers = 0;

beforeAll(async () => {
  cluster = await TestCluster.start(1);
  await cluster.leader();
  const port = Number(new URL(cluster.url(0)).port);
  gateway = tls.createServer({ cert: testCertificate, key: testKey }, (socket) =>
    pipeline(socket, net.connect(port, '127.0.0.1'), socket, () => undefined),
  );
  await once(gateway.listen(0, '127.0.0.1'), 'listening');
  secureUrl = `https://127.0.0.1:${(gateway.address() as net.AddressInfo).port}`;
  caFile = cluster.folder.file('ca.pem');
  writeFileSync(caFile, testCertificate);
});

afterAll(async () => {
  gateway.close();
  await cluster[Symbol.asyncDispose]();
});

interface Worker {
  readonly url?: string;
  /** The program's first statement. */
  readonly setUp?: string;
  readonly compiler?: BuildOptions;
  readonly command?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

/** Runs a worker whose handler blocks for longer than its lease. It prints the number of its runs. */
async function runWorker(worker: Worker): Promise<{ stdout: string; stderr: string }> {
  const { url = cluster.url(0), setUp = '', compiler, command = [process.execPath] } = worker;
  const name = `blocked-${++workers}`;
  const contents = `
    import { connect } from ${JSON.stringify(BUILT_SDK)};
    ${setUp}
    (async () => {
      const client = connect('${url}');
      await client.topics.create('${name}', { leaseMs: 2500, retention: { maxMessages: 1 } });
      const topic = client.topic('${name}');
      const { id } = await topic.publish(1);
      let runs = 0;
      topic.consume(() => {
        if (++runs === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3500);
      });
      await topic.waitFor(id);
      console.log(runs + ' run, ' + (await topic.message(id)).history.length + ' failures');
      // This call loads got and Zod, which must survive the compiler too.
      await client.topics.purge('${name}');
      await client.close();
    })();`;
  const outfile = cluster.folder.file(`${name}.${compiler?.format === 'cjs' ? 'cjs' : 'mjs'}`);
  const stdin = { contents, resolveDir: cluster.folder.path };
  await build({ stdin, outfile, bundle: true, platform: 'node', format: 'esm', ...compiler });
  const [program = '', ...args] = command;
  // Bun and Deno must neither look for updates nor write outside the test's folder.
  const quiet = { DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', DENO_DIR: cluster.folder.path };
  const env = { ...process.env, ...quiet, BUN_RUNTIME_TRANSPILER_CACHE_PATH: '0', ...worker.env };
  const options = { env, timeout: 120_000 };
  const { stdout, stderr } = await promisify(execFile)(program, [...args, outfile], options);
  return { stdout, stderr };
}

const RAN_ONCE = { stdout: '1 run, 0 failures\n', stderr: '' };

const SET_CA = `import tls from 'node:tls';
  tls.setDefaultCACertificates([${JSON.stringify(testCertificate)}]);`;

const describeIf = (isPossible: boolean) => (isPossible ? describe : describe.skip);

describe('the lease thread keeps the lease of a blocking handler', () => {
  it.each<BuildOptions>([
    { target: 'es2017', format: 'cjs' },
    { target: 'es2016', minify: true, keepNames: true },
  ])('in an application that is compiled with %o', async (compiler) => {
    expect(await runWorker({ compiler })).toEqual(RAN_ONCE);
  });

  it('although a preloaded module fails in worker threads', async () => {
    const preload = cluster.folder.file('preload.cjs');
    writeFileSync(preload, 'process.chdir(process.cwd());');
    const env = { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` };
    expect(await runWorker({ env })).toEqual(RAN_ONCE);
  });

  it('with NODE_EXTRA_CA_CERTS', async () => {
    const env = { NODE_EXTRA_CA_CERTS: caFile };
    expect(await runWorker({ url: secureUrl, env })).toEqual(RAN_ONCE);
  });

  for (const flag of ['--use-system-ca', '--use-openssl-ca']) {
    const isKnown = process.platform === 'linux' && process.allowedNodeEnvironmentFlags.has(flag);
    describeIf(isKnown)(`with ${flag}`, () => {
      it("and a CA in the machine's store", async () => {
        const worker = { command: [process.execPath, flag], env: { SSL_CERT_FILE: caFile } };
        expect(await runWorker({ url: secureUrl, ...worker })).toEqual(RAN_ONCE);
      });
    });
  }

  for (const [runtime, program, ...args] of [
    ['Node.js', 'setDefaultCACertificates' in tls ? process.execPath : undefined],
    ['Bun', findProgram(['bun'])],
    ['Deno', findProgram(['deno']), 'run', '--allow-net', '--allow-sys'],
  ] as const)
    describeIf(program !== undefined)(`in ${runtime}`, () => {
      it('with tls.setDefaultCACertificates', async () => {
        const command = [program ?? '', ...args];
        expect(await runWorker({ url: secureUrl, setUp: SET_CA, command })).toEqual(RAN_ONCE);
      });
    });
});
