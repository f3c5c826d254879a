// Runs unmodified SQS clients against a follower, with the guide's configuration. See docs/internals/testing.md.
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { TempFolder } from '@rrmq/test-support/temp-folder';
import { STEADY_LEADER, TestCluster } from '@rrmq/test-support/test-cluster';
import {
  CeleryApp,
  CLIENT_ENV,
  clientFile,
  guideCode,
  hasCelery,
  hasClient,
  runClient,
  untilEmpty,
} from '../support/sqs-clients.ts';

/** Debian's AWS CLI predates the JSON protocol. Another `aws` on PATH may not. */
const AWS = '/usr/bin/aws';
const SYMFONY = "require 'Symfony/Component/Messenger/Bridge/AmazonSqs/autoload.php';";
/** A directory that holds the AWS provider, so that OpenTofu downloads nothing. */
const TOFU_PLUGINS = process.env['RRMQ_TEST_TOFU_PLUGINS'] ?? '';
/** Maven downloads Spring on its first run, and the provider waits 25 seconds or more for each change. */
const SLOW_MS_MAX = 400_000;

const describeIf = (isAvailable: boolean) => (isAvailable ? describe : describe.skip);

let cluster: TestCluster;
let url: string;

beforeAll(async () => {
  cluster = await TestCluster.start(3, STEADY_LEADER);
  url = cluster.url(((await cluster.leader()).index + 1) % cluster.size);
});

afterAll(async () => cluster[Symbol.asyncDispose]());

describeIf(hasCelery())('Python', () => {
  it.each([
    ['dead-letters a message and moves it back', 'sqs'],
    ['fans out through SNS', 'sns'],
  ])('boto3 %s', async (_, service) => {
    const { stdout } = await runClient(['python3', clientFile('boto3_round.py'), service, url]);
    expect(stdout).toBe('done\n');
  });

  it('a Celery worker runs and retries tasks', async () => {
    await using celery = new CeleryApp(url);
    await celery.finishMore(20);
    await celery.finishAll();
    // Every tenth task fails once.
    expect(celery.tasks('finished')).toContain('10');
    await untilEmpty(url, 'celery');
  });
});

describeIf(hasClient('grep', '-q', 'awscli', AWS))("Debian's AWS CLI", () => {
  it('sends, receives and deletes with the Query protocol', async () => {
    const env = { ...CLIENT_ENV, PATH: '/usr/bin:/bin' };
    const created = await runClient(['sh', '-ec', guideCode('sh', url)], { env });
    const { QueueUrl } = JSON.parse(created.stdout) as { QueueUrl: string };
    const aws = async (action: string, ...args: string[]) =>
      runClient([AWS, '--endpoint-url', url, 'sqs', action, '--queue-url', QueueUrl, ...args]);

    const Body = '<a href="x">&quot; + größe\r\n</a>';
    const MessageAttributes = { amount: { DataType: 'Number', StringValue: '7' } };
    const entries = JSON.stringify([{ Id: 'a', MessageBody: Body, MessageAttributes }]);
    const { stderr } = await aws('send-message-batch', '--entries', entries, '--debug');
    expect(stderr).toContain("'Content-Type': 'application/x-www-form-urlencoded");
    expect(stderr).toContain('<SendMessageBatchResponse');

    const { stdout } = await aws('receive-message', '--message-attribute-names', 'All');
    const { Messages } = JSON.parse(stdout) as { Messages: [{ ReceiptHandle: string }] };
    expect(Messages).toMatchObject([{ Body, MessageAttributes }]);
    await aws('delete-message', `--receipt-handle=${Messages[0].ReceiptHandle}`);
    await untilEmpty(url, 'orders');
    await expect(aws('delete-message', '--receipt-handle=made-up')).rejects.toThrow(
      'ReceiptHandleIsInvalid',
    );
  });
});

describeIf(hasClient('php', '-r', SYMFONY))('Symfony Messenger', () => {
  it.each(['messages', 'messages.fifo'])(
    'creates the queue "%s" and handles its messages',
    async (queue) => {
      const setting = guideCode('dotenv', url).trim().replace('/messages', `/${queue}`);
      const dsn = setting.slice(setting.indexOf('=') + 1);
      const texts = Array.from({ length: 12 }, (_, index) => `<note> "größe" & ${index}`);
      const { stdout } = await runClient(['php', clientFile('symfony-round.php'), dsn, ...texts]);
      expect(JSON.parse(stdout)).toEqual(texts);
      await untilEmpty(url, queue);
    },
  );
});

describeIf(process.env['RRMQ_TEST_LONG'] !== undefined && hasClient('mvn', '--version'))(
  'Spring Cloud AWS',
  () => {
    it('creates queues, retries a message and keeps FIFO order', async () => {
      using folder = new TempFolder();
      const cwd = folder.path;
      copyFileSync(clientFile('spring/pom.xml'), folder.file('pom.xml'));
      writeFileSync(folder.file('application.properties'), guideCode('properties', url));
      const maven = ['mvn', '-B', '-q', 'dependency:build-classpath', '-Dmdep.outputFile=path'];
      await runClient(maven, { cwd, env: process.env, timeout: SLOW_MS_MAX });
      const path = ['-cp', `${readFileSync(folder.file('path'), 'utf8')}:.`];
      await runClient(['javac', ...path, '-d', cwd, clientFile('spring/SpringRound.java')]);
      const { stdout } = await runClient(['java', ...path, 'round.SpringRound'], { cwd });
      expect(stdout).toContain('order 42 <&> 7 on attempt 2\n');
      expect(stdout).toContain(`steps ${Array.from({ length: 20 }, (_, step) => step).join()}\n`);
      await untilEmpty(url, 'spring-orders');
      await untilEmpty(url, 'spring-steps.fifo');
    });
  },
);

describeIf(existsSync(TOFU_PLUGINS) && hasClient('tofu', 'version'))('OpenTofu', () => {
  it('applies queues and topics, and then plans no changes', async () => {
    using folder = new TempFolder();
    copyFileSync(clientFile('main.tf'), folder.file('main.tf'));
    writeFileSync(folder.file('provider.tf'), guideCode('hcl', url));
    const tofu = async (...args: string[]) =>
      runClient(['tofu', ...args, '-no-color'], { cwd: folder.path, timeout: SLOW_MS_MAX });
    await tofu('init', `-plugin-dir=${TOFU_PLUGINS}`);
    expect((await tofu('apply', '-auto-approve')).stdout).toContain('7 added');
    expect((await tofu('plan')).stdout).toContain('No changes.');
  });
});
