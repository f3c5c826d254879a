import type { ScheduleSummary } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { field } from '../../terminal/drawing.ts';
import { addPut } from './put.ts';
import { reportSchedule, scheduleColumns, showSchedule } from './views.ts';

export function addScheduleCommands(program: RrmqCommand): void {
  const schedule = program
    .command('schedule')
    .description('Publish jobs on a cron schedule, at intervals or at a set time');
  addPut(schedule);
  addList(schedule);
  addShow(schedule);
  addPause(schedule, 'pause', 'Pause a schedule, skipping its runs until it is resumed');
  addPause(schedule, 'resume', 'Resume a paused schedule at its next run time');
  addRun(schedule);
  addDelete(schedule);
}

function addList(schedule: RrmqCommand): void {
  schedule
    .command('ls')
    .alias('list')
    .description('List schedules, sorted by name')
    .option(
      '--topic <topic>',
      'Only list schedules that publish to this topic (default: all topics)',
    )
    .details(`
Piped output contains only the names. Use -o json or -o jsonl for details.

Examples:
  $ rrmq schedule ls
  $ rrmq schedule ls --topic reports -o json | jq '.[].nextAt'`)
    .runConnected(async ({ client, output, call }, { topic }: { readonly topic?: string }) => {
      const rows: ScheduleSummary[] = [];
      for await (const each of client.schedules.list({ ...call, topic })) rows.push(each);
      if (rows.length === 0 && output.isInteractive) {
        const which = topic === undefined ? 'yet' : `for topic "${topic}"`;
        return output.note(`No schedules ${which}. Create one with \`rrmq schedule put\`.`);
      }
      return output.records(rows, output.isTable ? scheduleColumns(true) : [field('name')]);
    });
}

function addShow(schedule: RrmqCommand): void {
  schedule
    .command('show <schedule>')
    .description('Show a schedule with its next ten and last ten runs')
    .details(`
Past runs are listed newest first, each with the ID of the job it published.
A table and JSON output also say how each job ended.

Examples:
  $ rrmq schedule show nightly
  $ rrmq schedule show nightly -o json | jq '.runs[0].messageId'`)
    .runConnected(async ({ client, output, call }, name: string) =>
      showSchedule(output, await client.schedules.get(name, call)),
    );
}

function addPause(schedule: RrmqCommand, verb: 'pause' | 'resume', description: string): void {
  schedule
    .command(`${verb} <schedule>`)
    .description(description)
    .details(`
Examples:
  $ rrmq schedule ${verb} nightly`)
    .runConnected(async ({ client, output, call }, name: string) =>
      reportSchedule(output, await client.schedules[verb](name, call), `${verb}d`),
    );
}

function addRun(schedule: RrmqCommand): void {
  schedule
    .command('run <schedule>')
    .description("Publish a schedule's job now, even if the schedule is paused")
    .details(`
Prints the ID of the published job. The next scheduled run is not affected.

Examples:
  $ rrmq schedule run nightly`)
    .runConnected(async ({ client, output, call }, name: string) => {
      const { id } = await client.schedules.run(name, call);
      if (output.isInteractive) return output.note(`Schedule "${name}" published job ${id}.`);
      return output.record({ schedule: name, id }, [field('id')]);
    });
}

function addDelete(schedule: RrmqCommand): void {
  schedule
    .command('delete <schedule>')
    .description('Delete a schedule, keeping the jobs it has published')
    .details(`
Examples:
  $ rrmq schedule delete nightly`)
    .runConnected(async ({ client, output, call }, name: string) => {
      await client.schedules.delete(name, call);
      if (output.isInteractive) return output.note(`Deleted schedule "${name}".`);
      return output.record({ schedule: name }, [field('schedule')]);
    });
}
