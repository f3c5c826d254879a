import { isJson } from '../../message-content.ts';
import {
  innermostIssue,
  scheduleNameSchema,
  topicNameSchema,
  v1Endpoints,
} from '../../schemas.late.ts';
import { asSentence } from '../../terminal/text.ts';
import { JSON_TYPE, scheduleFields, subscriptionFields, topicFields } from './canonical.ts';
import { type Entry, entryOf, jsonOf, offsetAt, parseFile, plainOf } from './document.ts';
import { type Fields, type Identity, type Resource, labelOf } from './resources.ts';
import { checkShape } from './shape.ts';
import { InvalidFile, type Problem, type SourceFile } from './source-file.ts';

/** The part of a Zod schema that this file uses. */
interface Schema<Output> {
  safeParse(value: unknown): {
    readonly data?: Output;
    readonly error?: {
      readonly issues: readonly NonNullable<Parameters<typeof innermostIssue>[0]>[];
    };
  };
}

/** Moves a job's name to its attributes. As in the SDK, it replaces an attribute of that name. */
function withNameAttribute({ name, ...message }: Fields): Fields {
  if (name === undefined) return message;
  return { ...message, attributes: { ...(message['attributes'] as Fields | undefined), name } };
}

/** A configuration file that has passed every check that needs no cluster. */
export class ConfigFile {
  readonly file: SourceFile;
  readonly resources = new Map<string, Resource>();
  readonly isComplete: boolean;
  readonly #entries = new Map<string, Entry>();
  readonly #problems: Problem[];

  /** @throws {InvalidFile} */
  constructor(file: SourceFile) {
    const parsed = parseFile(file);
    this.file = file;
    this.isComplete = parsed.isComplete;
    this.#problems = checkShape(parsed);
    if (this.#problems.length > 0) throw new InvalidFile(file, this.#problems);
    const [topics, subscriptions, schedules] = ['topics', 'subscriptions', 'schedules'].map(
      (section) => entryOf(parsed.root, section)?.value,
    );
    for (const [name, entry] of topics?.kind === 'map' ? topics.entries : [])
      this.#addTopic(name, entry);
    for (const value of subscriptions?.kind === 'list' ? subscriptions.items : [])
      this.#addSubscription({ offset: value.offset, value });
    for (const [name, entry] of schedules?.kind === 'map' ? schedules.entries : [])
      this.#addSchedule(name, entry);
    if (this.#problems.length > 0) throw new InvalidFile(file, this.#problems);
  }

  /** Returns the offset of a resource, or of its field at a path such as `backoff.jitter`. */
  offsetOf(resource: Identity, path = ''): number {
    const entry = this.#entries.get(labelOf(resource));
    return entry === undefined ? 0 : offsetAt(entry, path.split('.'));
  }

  #addTopic(name: string, entry: Entry): void {
    this.#parse(topicNameSchema, name, entry);
    const settings = this.#parse(v1Endpoints.putTopic.body, plainOf(entry.value) ?? {}, entry);
    if (settings === undefined) return;
    const keepsKeyLimits = settings.keys?.exceptions === undefined;
    this.#add({ kind: 'topic', name, fields: topicFields(settings), keepsKeyLimits }, entry);
  }

  #addSubscription(entry: Entry): void {
    const { topic, source, ...rest } = plainOf(entry.value) as { topic: string; source: string };
    this.#parse(topicNameSchema, topic, entryOf(entry.value, 'topic') ?? entry);
    this.#parse(topicNameSchema, source, entryOf(entry.value, 'source') ?? entry);
    const body = this.#parse(v1Endpoints.subscribe.body, rest, entry);
    if (body === undefined) return;
    const fields = subscriptionFields(body);
    this.#add({ kind: 'subscription', name: topic, source, fields }, entry);
  }

  #addSchedule(name: string, entry: Entry): void {
    this.#parse(scheduleNameSchema, name, entry, 'The schedule name');
    const given = plainOf(entry.value) as { at?: string; readonly message?: Fields };
    // YAML libraries write timestamps with a space instead of the T.
    if (given.at !== undefined) given.at = given.at.replace(/(?<=^[\d-]{10}) /, 'T');
    const message = this.#withEncodedBody(
      withNameAttribute(given.message ?? {}),
      entryOf(entry.value, 'message') ?? entry,
    );
    const body = message && this.#parse(v1Endpoints.putSchedule.body, { ...given, message }, entry);
    if (body === undefined) return;
    const fields = scheduleFields(body, Buffer.from(body.message?.bodyBase64 ?? '', 'base64'));
    this.#add({ kind: 'schedule', name, fields }, entry);
  }

  /** Replaces `body` or `bodyText` with `bodyBase64`. A message without a body has the body `null`. */
  #withEncodedBody(message: Fields, entry: Entry): Fields | undefined {
    const reject = (key: string, text: string): undefined =>
      void this.#problems.push({ offset: offsetAt(entry, [key]), text });
    const forms = ['body', 'bodyText', 'bodyBase64'].filter((key) => key in message);
    if (forms[1] !== undefined)
      return reject(forms[1], 'A message can have only one of body, bodyText and bodyBase64.');
    if ('bodyBase64' in message) return message;
    const { body: _, bodyText = 'null', contentType = JSON_TYPE, ...fields } = message;
    const body = entryOf(entry.value, 'body');
    if (!('bodyText' in message) && contentType !== JSON_TYPE)
      return reject('body', `body is always ${JSON_TYPE}. For other content, use bodyText.`);
    const text = body === undefined ? String(bodyText) : jsonOf(body.value);
    if (!text.isWellFormed()) return reject('bodyText', 'bodyText must be well-formed Unicode.');
    if (contentType === JSON_TYPE && !isJson(text))
      return reject(
        'bodyText',
        'bodyText is not valid JSON. For plain text, add contentType: text/plain.',
      );
    return { ...fields, contentType, bodyBase64: Buffer.from(text).toString('base64') };
  }

  /** Validates a value with a schema of the HTTP API. `subject` names the value itself in errors. */
  #parse<Output>(
    schema: Schema<Output>,
    value: unknown,
    entry: Entry,
    subject = 'The value',
  ): Output | undefined {
    const { data, error } = schema.safeParse(value);
    // A value can fail several checks that have the same message.
    const texts = new Set<string>();
    for (const issue of error?.issues ?? []) {
      const { path, message } = innermostIssue(issue) ?? issue;
      const text = message.startsWith('the ')
        ? asSentence(message)
        : `${path.join('.') || subject} ${message}.`;
      if (!texts.has(text)) this.#problems.push({ offset: offsetAt(entry, path), text });
      texts.add(text);
    }
    return data;
  }

  #add(resource: Resource, entry: Entry): void {
    const label = labelOf(resource);
    const first = this.#entries.get(label);
    if (first !== undefined) {
      const text = `Duplicate ${label}. It first appears on line ${this.file.positionOf(first.offset).line}.`;
      return void this.#problems.push({ offset: entry.offset, text });
    }
    this.#entries.set(label, entry);
    this.resources.set(label, resource);
  }
}
