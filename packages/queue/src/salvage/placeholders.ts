// A job with an unreadable body is first replaced by a placeholder of the same size. The state then
// stays consistent, and later log entries have their original effects. A special content type marks
// the placeholder, because redrives, moves and dead-letter topics all copy that field.
import { ByteReader } from '../bytes/byte-reader.ts';
import { encode } from '../bytes/byte-writer.ts';
import { toBytes } from '../bytes/layout.ts';
import { incomingOf } from '../message/incoming-message.ts';
import { encodeHead } from '../message/message-encoding.ts';
import type { Message } from '../message/message.ts';
import { messageId } from '../results/result.ts';
import { REQUEST_ROW } from '../state/dedup/requests.ts';
import { PAGE, readCompleted, readPage } from '../state/jobs/completed-page.ts';
import { identityOf } from '../state/jobs/job-index.ts';
import { type StoreRecord, readRecord } from '../state/persistence/records.ts';
import type { TopicRecord } from '../state/topics/topic-record.ts';
import { END_KEY, FIRST_KEY } from '../store/keys.ts';
import { writePrefix } from '../store/message-run.ts';
import { openRow, sealRow } from '../store/sealing.ts';
import { type StoreEntry, type StoreReader, entriesIn } from '../store/store-map.ts';

/** A job whose body could not be saved. */
export interface LostJob {
  readonly id: string;
  readonly topic: string;
  readonly state: 'unfinished' | 'dead' | 'completed';
  readonly key: string | undefined;
  readonly dedupId: string | undefined;
}

interface FoundPlaceholders {
  readonly messages: { job: LostJob; topicNumber: number; sequence: number }[];
  /** Replacements for the stored results that contain a placeholder. */
  readonly requests: StoreEntry[];
}

/** Creates placeholders, and finds them and their copies again. */
export class Placeholders {
  isUsed = false;
  readonly #contentType: string;

  /** `contentType` must not occur in any real job. */
  constructor(contentType: string) {
    this.#contentType = contentType;
  }

  /** Returns the stored value of a live message's placeholder. */
  replaceMessage(message: Message): Buffer {
    const marked = this.#mark(message);
    return encode((to) => {
      writePrefix(to, incomingOf(marked), marked);
      to.bytes(marked.body);
    });
  }

  /** Replaces the bodies in a dead letter, a page of completed messages or a stored result. */
  replaceRow(entry: StoreEntry): StoreEntry {
    const key = entry.key.toString('latin1');
    const row = openRow(entry.key, entry.value);
    const { kind, value } = readRecord(entry);
    if (kind === 'request')
      return sealRow(key, toBytes(REQUEST_ROW, { ...value, result: Buffer.alloc(0) }));
    if (kind === 'dead') return sealRow(key, this.#replaceEnd(row, value.message));
    const records = readPage(new ByteReader(row)).map(
      (record) => record && this.#replaceEnd(record, readCompleted(new ByteReader(record)).message),
    );
    return sealRow(key, toBytes(PAGE, records));
  }

  find(store: StoreReader): FoundPlaceholders {
    const found: FoundPlaceholders = { messages: [], requests: [] };
    const topics = new Map<number, TopicRecord>();
    for (const entry of entriesIn(store, FIRST_KEY, END_KEY)) {
      const record = readRecord(entry);
      if (record.kind === 'topic') topics.set(record.key.slot, record.value);
      if (record.kind === 'request' && entry.value.includes(this.#contentType))
        found.requests.push(this.replaceRow(entry));
      const topic = topics.get(record.key.slot);
      for (const [state, message] of listMessages(record)) {
        if (topic === undefined || message.contentType !== this.#contentType) continue;
        const { topicNumber, sequence, dedupId } = identityOf(topic.number, message);
        const id = messageId(topicNumber, sequence);
        const job = { id, topic: topic.name, state, key: message.key, dedupId };
        found.messages.push({ job, topicNumber: topic.number, sequence: message.sequence });
      }
    }
    return found;
  }

  /** Replaces the message at the end of a record. */
  #replaceEnd(record: Buffer, message: Message): Buffer {
    const marked = this.#mark(message);
    const start = record.length - encodeHead(message).length - message.body.length;
    return Buffer.concat([record.subarray(0, start), encodeHead(marked), marked.body]);
  }

  #mark(message: Message): Message {
    this.isUsed = true;
    return { ...message, contentType: this.#contentType, body: Buffer.alloc(message.body.length) };
  }
}

function listMessages({ kind, value }: StoreRecord): [LostJob['state'], Message][] {
  if (kind === 'message') return [['unfinished', value]];
  if (kind === 'dead') return [['dead', value.message]];
  return kind === 'completed' ? value.map(({ message }) => ['completed', message]) : [];
}
