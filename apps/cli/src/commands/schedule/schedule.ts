import type { ScheduleSummary } from '@rrmq/client';
import type { RrmqCommand } from '../../command.ts';
import { field } from '../../terminal/drawing.ts';
import { addPut } from './put.ts';
import { reportSchedule, scheduleColumns, showSchedule } from './views.ts';

/** `rrmq schedule …` */
export function addScheduleCommands(program: RrmqCommand): void {
  const schedule = program
    .command('schedule')
    .description('let the cluster publish messages at set times');
  addPut(schedule);
  addList(schedule);
  addShow(schedule);
  addPause(schedule, 'pause', 'skip all its times until it is resumed');
  addPause(schedule, 'resume', 'go on with its first time after now');
  addRun(schedule);
  addDelete(schedule);
}

function addList(schedule: RrmqCommand): void {
  schedule
    .command('ls')
    .alias('list')
    .description('list schedules by their names')
    .option('--topic <topic>', 'only those that publish to this topic')
    .details(`
Into a pipe go the names alone, one a line; -o json and -o jsonl have more.

Examples:
  $ rrmq schedule ls
  $ rrmq schedule ls --topic reports -o json | jq '.[].nextAt'`)
    .runConnected(async ({ client, output, call }, { topic }: { readonly topic?: string }) => {
      const rows: ScheduleSummary[] = [];
      for await (const each of client.schedules.list({ ...call, topic })) rows.push(each);
      if (rows.length === 0 && output.isForPeople) {
        const which = topic === undefined ? 'yet' : `for ${topic}`;
        return output.note(`no schedules ${which}: rrmq schedule put makes one`);
      }
      return output.records(rows, output.isTable ? scheduleColumns(true) : [field('name')]);
    });
}

function addShow(schedule: RrmqCommand): void {
  schedule
    .command('show <schedule>')
    .description('show a schedule, its next ten times and its last ten runs')
    .details(`
The newest run comes first, with the id of its message.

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
    .description('publish its message now, also when it is paused')
    .details(`
Prints the id of the message. The next time of the schedule stays.

Examples:
  $ rrmq schedule run nightly`)
    .runConnected(async ({ client, output, call }, name: string) => {
      const { id } = await client.schedules.run(name, call);
      if (output.isForPeople) return output.note(`ran ${name}: published ${id}`);
      return output.record({ schedule: name, id }, [field('id')]);
    });
}

function addDelete(schedule: RrmqCommand): void {
  schedule
    .command('delete <schedule>')
    .description('delete a schedule; the messages of its runs stay')
    .details(`
Examples:
  $ rrmq schedule delete nightly`)
    .runConnected(async ({ client, output, call }, name: string) => {
      await client.schedules.delete(name, call);
      if (output.isForPeople) return output.note(`deleted ${name}`);
      return output.record({ schedule: name }, [field('schedule')]);
    });
}
