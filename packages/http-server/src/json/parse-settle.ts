import { isUtf8 } from 'node:buffer';
import { Byte, JsonReader, type KnownEnds } from './json-reader.ts';
import {
  JsonBytes,
  MALFORMED,
  type ParsedJson,
  SMALL_BYTES,
  VALUES_MAX,
  isObject,
  parseJson,
  parseWithout,
  problemOf,
} from './parse-json.ts';

/** The properties of an object that lead to values that are kept as bytes. Arrays of such objects have the same shape. */
type Shape = ReadonlyMap<string, Shape | 'kept'>;

const shapeOf = (properties: Record<string, Shape | 'kept'>): Shape =>
  new Map(Object.entries(properties));

const ACK = { result: 'kept', resultTypes: 'kept', publish: shapeOf({ body: 'kept' }) } as const;
const SETTLE = { progress: shapeOf({ progress: 'kept' }), ack: shapeOf(ACK) };
const STEPS = shapeOf({
  steps: shapeOf({
    result: 'kept',
    resultTypes: 'kept',
    error: shapeOf({ data: 'kept' }),
    description: 'kept',
    message: shapeOf({ body: 'kept' }),
  }),
  addChildren: shapeOf({ messages: shapeOf({ body: 'kept' }) }),
});

/** The shape of the request body of each endpoint that stores results, progress or nested message bodies. */
export const settleShapes: Readonly<Record<string, Shape>> = {
  ack: shapeOf(ACK),
  progress: shapeOf({ progress: 'kept' }),
  settle: shapeOf(SETTLE),
  recordSteps: STEPS,
  recordStepBatch: shapeOf({ jobs: STEPS }),
  publishFlowBatch: shapeOf({ flows: shapeOf({ messages: shapeOf({ body: 'kept' }) }) }),
  appendOutput: shapeOf({ jobs: shapeOf({ events: shapeOf({ value: 'kept' }) }) }),
  sendSignal: shapeOf({ payload: 'kept' }),
  receive: shapeOf({ settle: shapeOf(SETTLE) }),
};

/** Matches every request that has a kept value, even if its property name is written with escapes. */
const MAY_KEEP = /result|progress|publish|payload|steps|events|flows|\\u/;

/** Parses a request that settles deliveries. Results, progress and message bodies become `JsonBytes`. */
export function parseSettle(bytes: Buffer, shape: Shape, ends?: KnownEnds): ParsedJson {
  if (bytes.length <= SMALL_BYTES && !MAY_KEEP.test(bytes.toString('latin1')))
    return parseJson(bytes);
  if (!isUtf8(bytes)) return MALFORMED;
  const scan = new KeptValues(bytes, ends);
  scan.readItem(shape);
  scan.reader.expectEnd();
  const parsed = problemOf(scan.reader, scan.values) ?? parseWithout(bytes, scan.kept);
  if (parsed.kind === 'json') restore(parsed.value, shape, scan.kept);
  return parsed;
}

/** Finds the values to keep. The recursion is bounded by the depth of the shape. */
class KeptValues {
  readonly reader: JsonReader;
  readonly kept: JsonBytes[] = [];
  /** Number of JSON values that need parsing. */
  values = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer, ends?: KnownEnds) {
    this.#bytes = bytes;
    this.reader = new JsonReader(bytes, ends);
  }

  readItem(shape: Shape): void {
    const { reader } = this;
    if (!reader.take(Byte.openBrace)) return this.#skip();
    this.#count(1);
    if (reader.take(Byte.closeBrace)) return undefined;
    const names = [...shape.keys()];
    do {
      const inner = shape.get(reader.takeName(names) ?? '');
      if (inner === undefined) this.#skip();
      else if (inner === 'kept') this.#keep();
      else this.#readItems(inner);
    } while (reader.take(Byte.comma));
    return reader.expect(Byte.closeBrace);
  }

  #readItems(shape: Shape): void {
    const { reader } = this;
    if (!reader.take(Byte.openBracket)) return this.readItem(shape);
    this.#count(1);
    if (reader.take(Byte.closeBracket)) return undefined;
    do this.readItem(shape);
    while (reader.take(Byte.comma));
    return reader.expect(Byte.closeBracket);
  }

  #skip(): void {
    const { values } = this.reader;
    this.reader.skipValue();
    this.#count(this.reader.values - values);
  }

  #keep(): void {
    const { reader } = this;
    reader.peek();
    const start = reader.at;
    reader.skipValue();
    this.kept.push(new JsonBytes(this.#bytes, start, reader.at));
    this.#count(1);
  }

  #count(values: number): void {
    this.values += values;
    if (this.values > VALUES_MAX) this.reader.failTooMuch();
  }
}

/** Replaces each placeholder in `item` with the value that was kept. */
function restore(item: unknown, shape: Shape, kept: readonly JsonBytes[]): void {
  if (!isObject(item)) return;
  for (const [name, inner] of shape) {
    const value = item[name];
    if (value === undefined) continue;
    if (inner === 'kept') item[name] = kept[Number(value)];
    else if (Array.isArray(value)) for (const each of value) restore(each, inner, kept);
    else restore(value, inner, kept);
  }
}
