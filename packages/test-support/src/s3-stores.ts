// The real S3 stores that tests can start. Each listens on loopback, and contacts nothing else.
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const S3_STORES = ['SeaweedFS', 'MinIO', 'rclone'] as const;

export type S3Store = (typeof S3_STORES)[number];

/** Only SeaweedFS has the key `reader`. */
const ACTIONS = { writer: ['Read', 'List', 'Write'], reader: ['Read', 'List'] };

export type KeyName = keyof typeof ACTIONS;

export const toKeys = (name: string): { accessKey: string; secretKey: string } => ({
  accessKey: `${name}-key-id`,
  secretKey: `${name}/secret+key`,
});

const WRITER = toKeys('writer');

interface Program {
  readonly command: string;
  /** Arguments with which a usable program exits successfully at once. */
  readonly probe: readonly string[];
  /** The number of ports that it needs. The first one serves the S3 API. */
  readonly portCount: number;
  readonly env?: Readonly<Record<string, string>>;
  /** Prepares the working directory, and returns the arguments. */
  prepare(folder: string, ports: readonly number[]): string[];
  /** Resolves to whether the bucket `backups` can store objects. */
  isReady(ports: readonly number[]): Promise<boolean>;
}

const WEED_PORT_FLAGS = ['s3', 'filer', 'master', 'volume'].flatMap((part) => [
  `-${part}.port`,
  `-${part}.port.grpc`,
]);

async function readStatus(
  port: number | undefined,
  path: string,
  init?: RequestInit,
): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, init);
  await response.arrayBuffer();
  return response.status;
}

export const PROGRAMS: Readonly<Record<S3Store, Program>> = {
  SeaweedFS: {
    command: 'weed',
    probe: ['version'],
    portCount: WEED_PORT_FLAGS.length,
    prepare(folder, ports) {
      const identities = Object.entries(ACTIONS).map(([name, actions]) => ({
        name,
        actions,
        credentials: [toKeys(name)],
      }));
      writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities }));
      return [
        ...'server -s3 -ip=127.0.0.1 -dir=. -s3.config=s3.json -s3.port.iceberg=0'.split(' '),
        ...'-master.peers=none -master.telemetry=false -volume.max=100'.split(' '),
        ...WEED_PORT_FLAGS.map((flag, index) => `${flag}=${ports[index]}`),
      ];
    },
    isReady: async ([s3, , filer]) =>
      (await readStatus(s3, '/healthz')) === 200 &&
      (await readStatus(filer, '/buckets/backups/ready', { method: 'PUT', body: 'yes' })) < 300,
  },
  MinIO: {
    command: 'minio',
    probe: ['--version'],
    portCount: 1,
    env: {
      MINIO_ROOT_USER: WRITER.accessKey,
      MINIO_ROOT_PASSWORD: WRITER.secretKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
      // This mode reserves less memory, and accepts a directory on the root file system.
      MINIO_CI_CD: 'on',
    },
    prepare(folder, [port]) {
      mkdirSync(join(folder, 'data', 'backups'), { recursive: true });
      return ['server', 'data', '--quiet', `--address=127.0.0.1:${port}`];
    },
    isReady: async ([port]) => (await readStatus(port, '/minio/health/cluster')) === 200,
  },
  rclone: {
    command: 'rclone',
    // Older versions cannot serve S3, and reject this flag.
    probe: ['serve', 's3', '--auth-key=a,b', '--help'],
    portCount: 1,
    prepare(folder, [port]) {
      mkdirSync(join(folder, 'data', 'backups'), { recursive: true });
      const key = `${WRITER.accessKey},${WRITER.secretKey}`;
      return ['serve', 's3', 'data', `--addr=127.0.0.1:${port}`, `--auth-key=${key}`];
    },
    isReady: async ([port]) => (await readStatus(port, '/')) < 500,
  },
};

export function hasS3Store(store: S3Store): boolean {
  const { command, probe } = PROGRAMS[store];
  return spawnSync(command, probe).status === 0;
}
