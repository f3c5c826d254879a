import { Option } from 'commander';
import { environmentName, flagName, logFormats, logLevels } from '../settings/settings.ts';

export const HELP_FOOTER = `
Examples:
  rrmq-node dev                            Run a local three-node cluster
  rrmq-node --peers mq1,mq2,mq3            Start a cluster (run on each host)
  rrmq-node config.json 0                  Start the first node in config.json
  rrmq-node config.json 2 --data-dir /var/lib/rrmq
  rrmq-node --join http://10.0.0.1:7001    Add a node to a running cluster
  rrmq-node --data-dir rrmq-data/joined    Restart a node that has joined
  rrmq-node verify /var/lib/rrmq           Check a stopped node's data

Config file:
  {"addresses":[{"ip":"10.0.0.1","port":7001,"internal_port":7101},
                {"ip":"10.0.0.2","port":7001,"internal_port":7101},
                {"ip":"10.0.0.3","port":7001,"internal_port":7101}]}

  Clients connect to "port". Peers connect to "internal_port", which defaults
  to "port". The file can also set options in camel case, such as "dataDir".
  Flags override environment variables, which override the file. All relative
  paths are resolved against the working directory.

Exit codes:
  0  Clean shutdown
  1  Unexpected error, failed log entry or forced shutdown
  2  Invalid arguments, settings, secrets or TLS files
  3  Port unavailable; no data was modified
  4  Data directory is in use or belongs to another node, or data is elsewhere
  5  Data is corrupt, outdated or diverged; replace or salvage the node
  6  Disk failed, is full or denied access
  7  Could not join, found an older cluster, or must restart to rejoin`;

export const SALVAGE_FOOTER = `
Use this command for the last copy of your data, such as a single server. It
keeps the original files in <dir>/damaged-<n>, and lists what it could not save.
Lease tokens become invalid, and new jobs get longer IDs. If no consistent state
can be rebuilt, the exit code is 5 and the data stays unchanged.`;

export const VERIFY_FOOTER = `
Prints OK or CORRUPT for the Raft log and for the state store, without modifying
them. The output includes a state hash, which is the same on all nodes that have
reached the same log entry. The exit code is 5 for corrupt data.

To check a running node, take a file system snapshot, delete the lock-* files
from the snapshot, and verify the snapshot.`;

/** The argument is empty for a flag that takes no value, and in brackets if it is optional. */
type SettingHelp = readonly [name: string, argument: string, text: string, defaultText: string];

/**
 * The settings shown in `--help`, grouped by heading. The defaults and environment variables are given to Commander for
 * display only. `resolveSettings` computes the actual values.
 */
const SETTINGS: Readonly<Record<string, readonly SettingHelp[]>> = {
  'Cluster options:': [
    [
      'peers',
      'hosts',
      'Comma-separated initial members, each as host[:port[:peer-port]]. The port defaults to 7001, and the peer port to the port plus 100',
      'none',
    ],
    [
      'expect',
      'count',
      'Number of initial members to wait for when --peers is a single DNS name that resolves to all nodes',
      'none',
    ],
    [
      'forceBootstrap',
      '',
      'Start a new cluster without waiting for every member in --peers. Use it for the first start only, on a majority of the members. With --expect, it ignores addresses that do not respond',
      'false',
    ],
    [
      'joinOnly',
      '',
      'Never start a new cluster. With an empty data directory, wait until a member in --peers responds, then join',
      'false',
    ],
    [
      'dropAfterMs',
      'ms',
      'Remove a member once it has been unreachable for this many milliseconds. Members listed in --peers are kept, and the cluster never shrinks below its initial size',
      'never',
    ],
    ['heartbeatMs', 'ms', 'Interval between leader heartbeats, in milliseconds', '50'],
    [
      'electionTimeoutMs',
      'ms',
      'Minimum time without a heartbeat before an election, in milliseconds. It must be at least twice the heartbeat interval. The actual timeout is random, up to twice this value',
      '1000 with --peers or --join, 300 with a config file',
    ],
    [
      'holdVersion',
      'version',
      'Cluster version to stay at during an upgrade ("current" or a number), so that you can roll back until you run "rrmq cluster finalize"',
      'none',
    ],
  ],
  'Network options:': [
    [
      'advertise',
      'host',
      'Address at which peers and clients reach this node',
      "this node's entry in --peers or the config file",
    ],
    [
      'listen',
      'hosts',
      'Comma-separated addresses to bind to. Use 0.0.0.0 or :: for all interfaces. The node also accepts clients on 127.0.0.1 if that address is free',
      'the advertised address',
    ],
    [
      'hostNames',
      'names',
      'Additional comma-separated host names that browsers use to reach this node',
      'none',
    ],
    [
      'pathPrefix',
      'path',
      'URL path prefix to accept behind a reverse proxy, such as /queue',
      'none',
    ],
  ],
  'Storage options:': [
    ['dataDir', 'dir', "Directory for this node's data", 'a subdirectory of ./rrmq-data'],
    [
      'memoryBytes',
      'bytes',
      'Memory budget from which the node sizes its caches, buffers and heap, in bytes',
      "the container's limit, or else the machine's memory",
    ],
    [
      'keepLogBytes',
      'bytes',
      'Amount of Raft log to retain so that lagging nodes can catch up without a snapshot, in bytes',
      '256 MiB',
    ],
    [
      'reserveBytes',
      'bytes',
      'Free disk space required to accept new messages, in bytes',
      '64 MiB',
    ],
    [
      'diskLowBytes',
      'bytes',
      'Usable disk space below which the problem disk-low is listed, in bytes',
      'a quarter of the volume, up to 1 GB',
    ],
    [
      'reclaimAfterMs',
      'ms',
      'Shrink the state file once at least half of it has been unused for this many milliseconds',
      '30000',
    ],
    [
      'checkIntervalMs',
      'ms',
      'Milliseconds between background checks of the log and the store for damage',
      'one day',
    ],
  ],
  'Backup options:': [
    [
      'backupTo',
      'location',
      'Directory or s3://bucket/prefix in which the leader saves backups. S3 uses the AWS_* environment variables',
      'no automatic backups',
    ],
    ['backupIntervalMs', 'ms', 'Milliseconds between automatic backups', 'one hour'],
    ['backupKeep', 'count', 'Number of automatic backups to keep', '48'],
    ['backupKeepDays', 'days', 'Also keep one backup for each of this many recent days', '14'],
    [
      'restoreFrom',
      'backup',
      'Backup file or s3:// URL that a new single server restores before it serves clients. Deliveries stay paused until "rrmq backup resume"',
      'none',
    ],
  ],
  'Security options:': [
    [
      'clusterSecretFile',
      'file',
      'File containing the cluster secret, which authenticates nodes to each other',
      'accept only peers on this machine',
    ],
    [
      'adminTokenFile',
      'file',
      'File containing the token that grants all access. With it, every client needs a token',
      'serve clients without a token only on this machine',
    ],
    [
      'requireTokens',
      '[boolean]',
      'Require a token from every client, and refuse to start without an admin token. The value false opens the node',
      'true with an admin token',
    ],
    [
      'allowOrigin',
      'origins',
      'Comma-separated web origins allowed to call the API (CORS), or *',
      'none',
    ],
    [
      'tlsKey',
      'file',
      'PEM private key for TLS on both ports. Requires --tls-cert and --tls-ca',
      'no TLS',
    ],
    ['tlsCert', 'file', 'PEM certificate for this node', 'none'],
    ['tlsCa', 'file', 'PEM certificate of the CA that signs all node certificates', 'none'],
  ],
  'Monitoring options:': [
    [
      'alertUrl',
      'url',
      'Webhook to which the leader posts when a problem starts or ends. Prefer the variable, because other users can see flags',
      'none',
    ],
    [
      'alertFormat',
      'format',
      'Format of the notices: slack, discord, google-chat or teams',
      'slack',
    ],
  ],
  'Logging options:': [
    ['logLevel', 'level', `Minimum log level: ${logLevels.join(', ')}`, 'info'],
    [
      'logFormat',
      'format',
      `Log format: ${logFormats.join(', ')}`,
      'pretty on a terminal, otherwise json',
    ],
  ],
};

/** Returns the options of the main command, grouped under their help headings. */
export function nodeOptions(): Option[] {
  const settings = Object.entries(SETTINGS).flatMap(([heading, group]) =>
    group.flatMap(toOptions).map((option) => option.helpGroup(heading)),
  );
  return [...settings, ...joinOptions().map((option) => option.helpGroup('Join options:'))];
}

function toOptions([name, argument, text, defaultText]: SettingHelp): Option[] {
  const value = argument === '' || argument.startsWith('[') ? argument : `<${argument}>`;
  const option = new Option(
    `${flagName(name)} ${value}`.trim(),
    `${text} (default: ${defaultText}, env: ${environmentName(name)})`,
  );
  if (name !== 'requireTokens') return [option];
  const opening =
    'Let anyone who can reach the node read and delete jobs without a token. Admin requests stay protected. The same as --require-tokens=false';
  return [option, new Option('--no-require-tokens', opening)];
}

function joinOptions(): Option[] {
  return [
    new Option(
      '--join <url>',
      'Join a running cluster through the node at this URL. Only needed on the first start',
    ),
    new Option(
      '--ip <ip>',
      'Address to listen on and advertise (default: the local address used to reach the cluster)',
    ),
    new Option('--port <port>', 'Client port (default: the first free port, starting at 7001)'),
    new Option('--internal-port <port>', 'Peer port (default: the client port plus 100)'),
    new Option(
      '--as <role>',
      'Role after catching up: voter, or learner until "rrmq cluster promote" (default: voter)',
    ).choices(['voter', 'learner']),
    new Option(
      '--replaces <id>',
      'ID of a dead member to remove when this node becomes a voter (default: none)',
    ),
  ];
}

/** Formats an option's help text without the quoted default and list of choices that commander would append. */
export function optionDescription({ description, defaultValue }: Option): string {
  return defaultValue === undefined
    ? description
    : `${description} (default: ${String(defaultValue)})`;
}
