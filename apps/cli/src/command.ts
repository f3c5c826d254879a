import { type ConnectOptions, RrmqError } from '@rrmq/client';
import { Command, Option } from 'commander';
import { Failure, exitCodes, nextStepAfter } from './failure.ts';
import type { Io } from './io.ts';
import { Output } from './output.ts';
import { type Context, type GlobalOptions, type Session, openSession } from './session.ts';

/** What a command does. `args` are commander's: the arguments, then the options. */
type Action<On, Args extends unknown[]> = (on: On, ...args: Args) => Promise<void>;

/** A command of commander that hands its action the streams, the output format and a client. Subcommands inherit that. */
export class RrmqCommand extends Command {
  readonly #io: Io;

  constructor(io: Io, name?: string) {
    super(name);
    this.#io = io;
  }

  override createCommand(name?: string): RrmqCommand {
    return new RrmqCommand(this.#io, name);
  }

  /** Adds an option that takes one of `choices`. */
  choice(flags: string, description: string, choices: readonly string[], preset?: string): this {
    return this.addOption(new Option(flags, description).choices(choices).default(preset));
  }

  /** Adds notes and examples to the end of the help. */
  details(text: string): this {
    return this.addHelpText('after', text);
  }

  /** Sets an action that needs no cluster, or checks its arguments before it connects. */
  run<Args extends unknown[]>(action: Action<Context, Args>): this {
    return this.action(async (...args: unknown[]) => {
      const io = this.#io;
      const globals = (): GlobalOptions => this.optsWithGlobals();
      let session: Session | undefined;
      const connect = (options?: ConnectOptions): Session =>
        (session ??= openSession(io, globals(), options));
      try {
        await action({ io, output: new Output(io, globals().output), connect }, ...(args as Args));
      } catch (error) {
        throw withTopicName(this, error);
      } finally {
        await session?.client.close();
      }
    });
  }

  /** Sets an action that works with the cluster. */
  runConnected<Args extends unknown[]>(action: Action<Session, Args>): this {
    return this.run(({ connect }, ...args: Args) => action(connect(), ...args));
  }
}

/** A node says only that there is no such topic; here the name is known, and may have been mistyped. */
function withTopicName(command: Command, error: unknown): unknown {
  if (!(error instanceof RrmqError) || error.code !== 'unknown-topic') return error;
  const [name, ...others] = command.args;
  const [argument] = command.registeredArguments;
  const isNamed = argument?.name() === 'topic' && (!argument.variadic || others.length === 0);
  if (!isNamed) return error;
  const what = `there is no topic ${name} [${error.code}]`;
  return new Failure(what, nextStepAfter(error), exitCodes.notFound);
}

type Defined<Fields> = { [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** Leaves out the options that were not given. */
export function defined<Fields extends object>(fields: Fields): Defined<Fields> {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Defined<Fields>;
}
