// The implementations load on demand, so that the YAML library does not slow down the startup of other commands.
import type { RrmqCommand } from '../../command.ts';
import { RepeatableOption, collectTexts } from '../../options.ts';
import { type ApplyOptions, FILE_MIB_MAX } from './resources.ts';

/** Adds `rrmq export` and `rrmq apply`. */
export function addConfigCommands(program: RrmqCommand): void {
  addExport(program);
  addApply(program);
}

function addExport(program: RrmqCommand): void {
  program
    .command('export')
    .description('Print all topics, subscriptions and schedules as YAML')
    .option('--schema', 'Print the JSON Schema of the file format instead, for editors')
    .details(`
The output is a configuration file for \`rrmq apply\`. It omits settings that have
their default values, one-off schedules that have already run, and the schedules
of periodic tasks. It contains no jobs, pauses or tokens. Schedules and
subscriptions that no file manages have "managed: false", so that applying the
export does not adopt them. To print JSON, pass -o json.

Examples:
  $ rrmq export > rrmq.yaml
  $ rrmq export -o json | jq '.topics | keys'
  $ rrmq export --schema > rrmq.schema.json`)
    .run(async (context, options: { readonly schema?: true }) => {
      const { exportConfig, printSchema } = await import('./export.ts');
      await (options.schema ? printSchema(context) : exportConfig(context));
    });
}

function addApply(program: RrmqCommand): void {
  program
    .command('apply')
    .description('Make the cluster match YAML or JSON configuration files')
    .addOption(
      new RepeatableOption(
        '-f, --file <file>',
        `Configuration file of at most ${FILE_MIB_MAX} MiB, or - for standard input (repeatable)`,
        collectTexts,
      ).makeOptionMandatory(),
    )
    .option('--dry-run', 'Validate the files and print a diff without changing anything')
    .option(
      '--prune',
      'Delete the topics, and the managed schedules and subscriptions, that are not in any file',
    )
    .option('--yes', 'Skip the confirmation prompt before deleting topics or jobs')
    .details(`
A file has the format that \`rrmq export\` prints. Settings that it omits return
to their defaults, except for copyDeadTo, keys.holdDuringCalls and the limits of
single keys. Several files form one configuration, in which each resource is
defined once. Paused topics and schedules stay paused. If any file is invalid,
nothing is changed.

A schedule or a subscription becomes managed when you apply a file that defines
it without "managed: false". --prune deletes only the managed ones. It lists the
others on standard error, and keeps the topics that they need.

The command asks for confirmation before it deletes a topic, or changes a
setting that deletes stored jobs, such as a lower retention. With --prune,
each YAML file must end with the line "...", which shows that the file is not
truncated.

The output has the status, action, kind, name and source of each change. JSON
output adds the settings "before" and "after". A dry run exits with code 0 even
if it finds changes.

Examples:
  $ rrmq apply -f rrmq.yaml --dry-run
  $ rrmq apply -f orders.yaml -f emails.yaml --prune --yes
  $ rrmq export | rrmq --url http://10.0.0.1:7001 apply -f -`)
    .run(async (context, options: ApplyOptions) => {
      const { applyConfig } = await import('./apply.ts');
      await applyConfig(context, options);
    });
}
