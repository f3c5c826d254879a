// Prints the output of a job for `rrmq show --follow`.
import { RrmqError } from '@rrmq/client';
import type { OutputEventBody, SupersededBody } from '@rrmq/contract/internal';
import { Failure } from '../../failure.ts';
import { idArgument, topicArgument } from '../../hints.ts';
import { JsonSource } from '../../json-output.ts';
import { isJsonString, textOf } from '../../message-content.ts';
import type { RecordList } from '../../output.ts';
import { log } from '../../receive-loop.ts';
import type { Session } from '../../session.ts';
import { colorsOf, onOneLine, printable } from '../../terminal/text.ts';
import { requireContact, unfinished } from './wait.ts';

type Section = Pick<SupersededBody, 'section' | 'attempt'> & { readonly step?: string | undefined };
type Value = Section & Pick<OutputEventBody, 'cursor'> & { readonly value: JsonSource };

type OutputRecord =
  | ({ readonly kind: 'output' } & Value)
  | ({ readonly kind: 'superseded' } & Section)
  | { readonly kind: 'truncated' };

/** Prints a job's output from the start, or from the cursor `after`, until the job has finished. */
export async function followOutput(
  session: Session,
  topic: string,
  id: string,
  after: string | undefined,
): Promise<void> {
  const { client, output, call } = session;
  const what = `the output of job ${id}`;
  const resume = `rrmq show ${topicArgument(topic)} ${idArgument(id)} --follow`;
  await requireContact(client.topics.get(topic, call), what, resume);
  const list = output.isJson ? output.list<OutputRecord>(() => '') : new OutputText(session);
  // The SDK does not await its callbacks, so this chain keeps notices and values in order.
  let written = Promise.resolve();
  const failed = new AbortController();
  const add = (record: OutputRecord): void => {
    written = written.then(() => list.add(record));
    written.catch(() => failed.abort());
  };
  const events = client.topic(topic).output(id, {
    after,
    signal: AbortSignal.any([session.io.stop, failed.signal]),
    // Plain text has no headings that would keep the attempts apart.
    onSuperseded:
      output.isJson || output.isTable
        ? (notice) => add({ kind: 'superseded', ...notice })
        : undefined,
    onTruncated: (notice) => add({ kind: 'truncated', ...notice }),
  });
  try {
    for await (const { value, ...fields } of events) {
      add({ kind: 'output', ...fields, value: new JsonSource(String(value)) });
      await written;
    }
  } catch (error) {
    if (error instanceof RrmqError && error.code === 'output-superseded')
      throw new Failure(
        `A retry has replaced earlier output of job ${id}. [${error.code}]`,
        `Discard the output and run \`${resume}\` again, or add -o table to see every attempt.`,
      );
    throw unfinished(error, what, resume);
  } finally {
    await written;
    await list.end();
  }
}

const describeSection = ({ step, attempt }: Section): string =>
  `${step === undefined ? 'the handler' : `step "${step}"`}, attempt ${attempt}`;

/** Writes values as text to standard output, and notices to standard error. */
class OutputText implements Omit<RecordList<OutputRecord>, 'addAll'> {
  readonly #session: Session;
  #section: number | undefined;
  #isLineOpen = false;

  constructor(session: Session) {
    this.#session = session;
  }

  async add(record: OutputRecord): Promise<void> {
    if (record.kind === 'output') return this.#addValue(record);
    await this.end();
    return log(
      this.#session.io,
      record.kind === 'superseded'
        ? `The output of ${describeSection(record)}, was superseded by a later run.`
        : 'Output was dropped here, because of a size limit or a full disk.',
    );
  }

  /** Ends the current line. */
  async end(): Promise<void> {
    if (this.#isLineOpen) await this.#write('\n');
  }

  async #addValue(record: Value): Promise<void> {
    const { io, output } = this.#session;
    const {
      section,
      value: { line },
    } = record;
    const isText = isJsonString(line);
    if (section !== this.#section || !isText) await this.end();
    if (section !== this.#section && output.isTable)
      await this.#write(
        `${colorsOf(io).dim(`── Output of ${onOneLine(describeSection(record))}`)}\n`,
      );
    this.#section = section;
    // Piped text is escaped too, because logs often reach a terminal through `grep` or `tee`.
    await this.#write(printable(isText ? textOf(line).replaceAll('\r\n', '\n') : `${line}\n`));
  }

  #write(text: string): Promise<void> {
    if (text !== '') this.#isLineOpen = !text.endsWith('\n');
    return this.#session.output.text(text);
  }
}
