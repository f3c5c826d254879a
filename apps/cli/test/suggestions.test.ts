import { describe, expect, it } from '@jest/globals';
import type { Command } from 'commander';
import { pathOf } from '../src/command.ts';
import type { Io } from '../src/io.ts';
import { buildProgram } from '../src/program.ts';
import { suggestCommand } from '../src/suggestions.ts';
import { COMMAND_WORDS, DESTRUCTIVE, NAMESAKES, OPTION_WORDS } from '../src/synonyms.ts';
import { rrmq } from './support/shell.ts';

const program = buildProgram({} as Io, '1.2.3');
const treeOf = (command: Command): Command[] => [command, ...command.commands.flatMap(treeOf)];
const commands = treeOf(program);

describe('suggestions', () => {
  it.each([
    ['send orders hi', '`rrmq publish`'],
    ['sendMessage', '`rrmq publish`'],
    ['LPUSH orders hi', '`rrmq publish`'],
    ['add orders hi', '`rrmq publish`'],
    ['retry orders', '`rrmq jobs run-now` or `rrmq dead redrive`'],
    ['promote orders', '`rrmq jobs run-now`'],
    ['start', '`rrmq work` or `rrmq dev`'],
    ['worker', '`rrmq work` or `rrmq workers`'],
    ['failed', '`rrmq dead ls`'],
    ['pause orders', '`rrmq topic pause` or `rrmq schedule pause`'],
    ['purge orders', '`rrmq topic purge` or `rrmq dead purge`'],
    ['dlq', '`rrmq dead`'],
    ['dlq retry orders', '`rrmq dead redrive`'],
    ['queue list', '`rrmq topic ls`'],
    ['list_queues', '`rrmq topic ls`'],
    ['sqs create-queue', '`rrmq topic create`'],
    ['sqs send-message', '`rrmq publish`'],
    ['cron add', '`rrmq schedule put`'],
    ['llen orders', '`rrmq jobs count`'],
    ['revoke 1-1', '`rrmq cancel`'],
    ['health', '`rrmq problems` or `rrmq status`'],
    ['topic list', '`rrmq topic ls`'],
    ['topic rm orders', '`rrmq topic delete`'],
    ['topic send orders', '`rrmq publish`'],
    ['dead retry orders', '`rrmq dead redrive`'],
    ['token revoke 1', '`rrmq token rm`'],
    ['jobs delete orders', '`rrmq cancel`'],
    ['jobs retry orders', '`rrmq jobs run-now`'],
    ['statsu', '`rrmq status`'],
    ['topic delte orders', '`rrmq topic delete`'],
    ['--json status', '`--output json`'],
    ['topic ls --json', '`--output json`'],
    ['topic ls --format=json', '`--output`'],
    ['status --endpoint-url x', '`--url`'],
    ['peek orders --limit 5', '`--number`'],
    ['peek orders --failed', '`--state dead`'],
    ['peek orders --state active', '`leased`'],
    ['peek orders --state failed', '`dead`'],
    ['publish orders hi --attempts 3', '`--max-failures`'],
    ['publish orders hi --jobId 3', '`--dedup-id`'],
    ['publish orders hi --countdown 3', '`--delay`'],
    ['topic create orders --visibility-timeout 30', '`--lease`'],
    ['topic purge orders --force', '`--yes`'],
    ['topic purge orders --dryrun', '`--dry-run`'],
    ['topic create orders --leas 1s', '`--lease`'],
  ])('`rrmq %s` suggests %s', async (line, meant) => {
    const ran = await rrmq(line.split(' '));
    expect(ran).toMatchObject({
      code: 2,
      err: expect.stringContaining(` Did you mean ${meant}?\n`),
    });
  });

  it('says that the topic is an argument', async () => {
    const { err } = await rrmq(['work', '-Q', 'orders']);
    expect(err).toContain("error: Unknown option '-Q'. Pass the topic as an argument.\n");
  });

  it.each([
    'back',
    'pip',
    'select',
    'cluster remote',
    'schedule purge',
    'topic purse',
    'pop orders --al',
    'cancel orders --yet',
    'topic ls --force',
  ])('`rrmq %s` gets no suggestion', async (line) => {
    const ran = await rrmq(line.split(' '));
    expect(ran).toMatchObject({ code: 2, err: expect.not.stringContaining('Did you mean') });
  });

  it('never lead from a harmless word to a destructive command, in any group', () => {
    const harmless =
      `add all back check count done drain edit empty fetch find get head info inspect jobs list listen
      log ls next open pack pause peek ping pod poll print pub pull push put read recv remote report reset restart
      resume retry run select send show size start stats stop sub top update view watch`.split(
        /\s+/,
      );
    const destroys =
      /`rrmq (?:\w+ )?(?:pop|consume|n?ack|reject|cancel|delete|purge|remove|rm|restore|unsubscribe)`/;
    const found = commands
      .filter((command) => command.commands.length > 0)
      .flatMap((group) => harmless.map((word) => `${word}: ${suggestCommand(group, [word])}`));
    expect(found.filter((advice) => destroys.test(advice))).toEqual([]);
  });

  it('name only commands, options and arguments that exist', () => {
    const known = commands.flatMap((command) => [
      pathOf(command).replace('rrmq ', ''),
      ...command.options.map(({ long }) => long),
      ...command.registeredArguments.map((argument) => argument.name()),
    ]);
    const flags = Object.keys(OPTION_WORDS).map((usage) => usage.split(' ')[0]);
    const named = [...Object.keys(COMMAND_WORDS), ...DESTRUCTIVE, ...NAMESAKES, ...flags];
    expect(named.filter((name) => !known.includes(name))).toEqual([]);
  });
});
