import type { ConnectOptions } from '@rrmq/client';
import { Command, Option, type ParseOptionsResult } from 'commander';
import type { Invocation } from './hints.ts';
import type { Io } from './io.ts';
import { EXACT_BODIES } from './message-content.ts';
import {
  RepeatableOption,
  ineffectiveOptions,
  passedFlags,
  refuseEmptyValues,
  refuseRepeats,
  refuseSwallowedDryRun,
} from './options.ts';
import { Output } from './output.ts';
import { type Context, type GlobalOptions, type Session, openSession } from './session.ts';
import { warn } from './terminal/text.ts';

/** A command's implementation. Commander supplies `args`: the positional arguments, followed by the options. */
type Action<On, Args extends unknown[]> = (on: On, ...args: Args) => Promise<void>;

/**
 * A commander `Command` whose actions receive the standard streams, an `Output` and a cluster connection. Its
 * subcommands are instances of this class too.
 */
export class RrmqCommand extends Command {
  readonly #io: Io;
  #argsAfterDashes: readonly string[] = [];

  constructor(io: Io, name?: string) {
    super(name);
    this.#io = io;
  }

  override createCommand(name?: string): RrmqCommand {
    return new RrmqCommand(this.#io, name);
  }

  /** Adds an option. Unless it is a `RepeatableOption`, repeating it with a different value is a usage error. */
  override addOption(option: Option): this {
    refuseRepeats(this, option);
    return super.addOption(option);
  }

  /** The arguments that follow `--` on the command line. Commander does not tell them from the others. */
  get argsAfterDashes(): readonly string[] {
    return this.parent instanceof RrmqCommand ? this.parent.argsAfterDashes : this.#argsAfterDashes;
  }

  override parseOptions(args: string[]): ParseOptionsResult {
    if (args.includes('--')) this.#argsAfterDashes = args.slice(args.indexOf('--') + 1);
    const { operands, unknown } = super.parseOptions(args);
    refuseSwallowedDryRun(this, args);
    // Commander would read only the first name in `help topic create`.
    const isNestedHelp = this.parent === null && operands[0] === 'help' && operands.length > 2;
    return isNestedHelp
      ? { operands: operands.slice(1), unknown: [...unknown, '--help'] }
      : { operands, unknown };
  }

  /** Adds an option that can be passed several times. `collect` adds one value to those collected so far. */
  repeatable<Collected>(
    flags: string,
    description: string,
    collect: (text: string, before?: Collected) => Collected,
  ): this {
    return this.addOption(new RepeatableOption(flags, description, collect));
  }

  /** Adds an option whose value must be one of `choices`. */
  choice(flags: string, description: string, choices: readonly string[], preset?: string): this {
    return this.addOption(new Option(flags, description).choices(choices).default(preset));
  }

  /** Adds notes and examples to the end of the help. */
  details(text: string): this {
    return this.addHelpText('after', text);
  }

  /**
   * Sets an action that is responsible for connecting to the cluster. Such an action can validate its arguments before
   * connecting, or not connect at all.
   */
  run<Args extends unknown[]>(action: Action<Context, Args>): this {
    return this.action(async (...args: unknown[]) => {
      const io = this.#io;
      const globals = (): GlobalOptions => this.optsWithGlobals();
      let session: Session | undefined;
      const connect = (options?: ConnectOptions): Session =>
        (session ??= openSession(io, globals(), options));
      refuseEmptyValues(this);
      for (const warning of ineffectiveOptions(this)) warn(io, warning);
      try {
        await action({ io, output: new Output(io, globals().output), connect }, ...(args as Args));
        if (session === undefined && !io.stop.aborted) warnOfConnectionOptions(io, this);
      } finally {
        await session?.client.close();
      }
    });
  }

  /** Sets an action that always needs a connection to the cluster. JSON message bodies arrive unparsed. */
  runConnected<Args extends unknown[]>(action: Action<Session, Args>): this {
    return this.run(({ connect }, ...args: Args) => action(connect(EXACT_BODIES), ...args));
  }
}

/** The global options that only describe the connection to a cluster. */
const CONNECTION_FLAGS: ReadonlySet<string> = new Set([
  '--url',
  '--timeout',
  '--token-file',
  '--ca',
  '--client-cert',
  '--client-key',
  '--proxy',
]);

/** Warns about the connection options that were passed to a command that does not use them. */
export function warnOfConnectionOptions(io: Io, command: Command): void {
  let program = command;
  while (program.parent !== null) program = program.parent;
  for (const flag of passedFlags(program).filter((each) => CONNECTION_FLAGS.has(each)))
    warn(
      io,
      `${flag} has no effect, because \`${pathOf(command)}\` does not use an existing cluster.`,
    );
}

/** Returns the command as the user types it, such as `rrmq topic create`. */
export function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
}

/** Collects the parts of a parsed command line that error hints can mention. */
export function invocationOf(command: Command): Invocation {
  const values: [string, unknown][] = [
    ...Object.entries(command.opts()),
    ...command.registeredArguments.map((argument, index): [string, unknown] => {
      const given = [command.processedArgs[index]].flat();
      return [argument.name(), given.length === 1 ? given[0] : undefined];
    }),
  ];
  const names = values.filter((entry): entry is [string, string] => typeof entry[1] === 'string');
  return {
    command: pathOf(command),
    flags: passedFlags(command),
    names: Object.fromEntries(names),
  };
}

type Defined<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** Returns a copy of `fields` without the properties that are `undefined`. */
export function defined<Fields extends object>(fields: Fields): Defined<Fields> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Defined<Fields>;
}

export const isEmpty = (fields: object): boolean => Object.keys(fields).length === 0;
