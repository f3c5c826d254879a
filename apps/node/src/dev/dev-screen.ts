import { existsSync } from 'node:fs';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';
import { standardError, standardOutput } from '../process/output.ts';
import { IS_WINDOWS } from '../process/platform.ts';
import type { DevNode } from './dev-cluster.ts';
import { type DevPlan, shortPath } from './dev-plan.ts';

/** Prints the dev cluster's messages to the terminal. */
export class DevScreen {
  print(...lines: string[]): void {
    standardOutput.write(`${wrapLines(lines, isatty(1)).join('\n')}\n`);
  }

  printError(...lines: string[]): void {
    standardError.write(`${wrapLines(lines, isatty(2)).join('\n')}\n`);
  }
}

/**
 * Width at which prose is wrapped, because terminals would break lines mid-word. Indented lines are commands or log
 * output and are never wrapped.
 */
const COLUMNS = 80;

export function wrapLines(lines: readonly string[], isTerminal: boolean): readonly string[] {
  if (!isTerminal) return lines;
  const fitting = new RegExp(`(\\S.{0,${COLUMNS - 1}})(?:\\s+|$)`, 'g');
  return lines.map((line) =>
    line.startsWith(' ') || line.length <= COLUMNS
      ? line
      : line.replaceAll(fitting, '$1\n').trimEnd(),
  );
}

/** Formats a table with one row per node. */
export function tableOf(nodes: readonly DevNode[]): string[] {
  const rows = nodes.map(({ id, url, role, term, pid }) =>
    [id, url, role, term, pid ?? '-'].map(String),
  );
  const all = [['node', 'url', 'role', 'term', 'pid'], ...rows];
  const widths = (all[0] ?? []).map((_, column) =>
    Math.max(...all.map((row) => row[column]?.length ?? 0)),
  );
  return all.map((row) =>
    `  ${row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('   ')}`.trimEnd(),
  );
}

/**
 * Returns example commands that can be pasted as is. The commands work against any node and use a topic that does not
 * exist yet.
 */
export function exampleLines(
  { url }: DevNode,
  topics: readonly string[],
  { variables }: DevPlan,
): string[] {
  // The examples acknowledge a job, so an application must be unlikely to create this topic later.
  const topic = unusedName('demo', topics);
  return (IS_WINDOWS ? windowsLines : posixLines)(url, topic, variables.ofClients);
}

/** The default URL of the `rrmq` CLI. */
const DEFAULT_URL = 'http://127.0.0.1:7001';

/** Returns the command that runs the CLI. A project's own installation is not on the PATH. */
function findCli(): string {
  if (existsSync('node_modules/.bin/rrmq')) return 'npx rrmq';
  const inClone = fileURLToPath(new URL('../../cli/bin/rrmq.js', import.meta.url));
  if (existsSync(inClone)) return `node "${inClone}"`;
  return 'pnp' in process.versions ? 'yarn rrmq' : 'rrmq';
}

/** Uses only the syntax that `cmd.exe` and PowerShell have in common. */
function windowsLines(url: string, topic: string, unwanted: readonly string[]): string[] {
  const [cli, flag] = [
    findCli(),
    url === DEFAULT_URL && unwanted.length === 0 ? '' : ` --url ${url}`,
  ];
  const commands = [`topic create ${topic}`, `publish ${topic} hello`, `peek ${topic}`];
  const advice = `Remove these variables first, if they are set there: ${unwanted.join(', ')}.`;
  return [
    ...(unwanted.length === 0 ? [] : [advice]),
    ...commands.map((command) => `  ${cli} ${command}${flag}`),
  ];
}

function posixLines(url: string, topic: string, unwanted: readonly string[]): string[] {
  const cli = findCli();
  return [
    `  topic=${url}/v1/topics/${topic}`,
    "  json='content-type: application/json'",
    "  curl -w '\\n' -X PUT $topic",
    `  curl -w '\\n' $topic/messages -H "$json" -d '{"body":"hello"}'`,
    '  got=$(curl -s -X POST $topic/receive); echo "$got"',
    `  token=$(echo "$got" | sed 's/.*"token":"\\([^"]*\\).*/\\1/')`,
    `  curl -w '\\n' $topic/ack -H "$json" -d '{"tokens":["'$token'"]}'`,
    '',
    ...(cli === 'rrmq' ? [] : [`  alias rrmq='${cli}'`]),
    ...(unwanted.length === 0 ? [] : [`  unset ${unwanted.join(' ')}`]),
    ...(url === DEFAULT_URL ? [] : [`  export RRMQ_URL=${url}`]),
    `  rrmq publish ${topic} 'hello again'`,
    `  rrmq peek ${topic}`,
  ];
}

/** Names the server variables in the environment. The lines omit the values, which may be secret. */
export function variableLines({ variables: { applied, ignored } }: DevPlan): string[] {
  const lines = [];
  if (applied.length > 0)
    lines.push(
      `Applying these server variables from the environment: ${applied.join(', ')}. Unset any that are meant for another server.`,
    );
  if (ignored.length > 0)
    lines.push(
      `Ignoring these server variables, which do not apply to this cluster: ${ignored.join(', ')}.`,
    );
  return lines;
}

export function checkLine(): string {
  return 'Self-check passed: published and consumed a job on a temporary topic.';
}

/** Returns the notice that the cluster is reusing data from a previous run. */
export function earlierDataLine({ folder }: DevPlan, topics: readonly string[]): string {
  const count = `${topics.length} topic${topics.length === 1 ? '' : 's'}`;
  return `Using data from a previous run in ${shortPath(folder)} (${count}). Delete that directory to start with an empty cluster.`;
}

/** Returns the report for a node that exited unexpectedly. */
export function deathLines(dead: DevNode, nodes: readonly DevNode[]): string[] {
  const { code, signal } = dead.exit ?? { code: null, signal: null };
  const how = signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
  return [
    `Node ${dead.id} (${dead.url}) ${how}. Last lines of ${shortPath(dead.logFile)}:`,
    ...dead.tail.map((line) => `  | ${line}`),
    ...stateAfterDeath(nodes),
  ];
}

/** Describes whether the cluster is still available after a node has died. */
export function stateAfterDeath(nodes: readonly Pick<DevNode, 'exit'>[]): string[] {
  const left = nodes.filter(({ exit }) => exit === undefined).length;
  const again =
    'To restore all nodes, press Ctrl-C and start the cluster again. No acknowledged data will be lost.';
  if (left * 2 > nodes.length) {
    return [
      `${left} of ${nodes.length} nodes are still running, so the cluster remains available. ${again}`,
    ];
  }
  if (left === 0) return [];
  // Other nodes may have joined the cluster, so a majority could still exist.
  const [are, them] = left === 1 ? ['is', 'it'] : ['are', 'them'];
  return [
    `Only ${left} of ${nodes.length} nodes ${are} still running. The cluster is unavailable unless other members form a majority with ${them}. ${again}`,
  ];
}

function unusedName(base: string, taken: readonly string[]): string {
  for (let i = 1; ; i++) {
    const name = i === 1 ? base : `${base}-${i}`;
    if (!taken.includes(name)) return name;
  }
}
