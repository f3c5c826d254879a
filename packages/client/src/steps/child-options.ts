import { invalidCall } from '../common/error.ts';
import { listTraceAttributes } from '../common/tracing.ts';
import type { Cost } from '../messages/cost.ts';
import type { MessageFields } from '../messages/message-codec.ts';
import { isPlain } from '../transport/body-json.ts';

/** The options of `job.call`. */
export interface ChildOptions extends Omit<MessageFields, 'dedupUntil' | 'onDuplicate'> {
  /**
   * Gives the child the key, the priority and the attributes of this job, except its name, its trace context and the
   * attributes that start with `rrmq-`. The other options take precedence. Default: `false`.
   */
  readonly inherit?: boolean | undefined;
}

/** The options of `job.callMany`, which apply to every child. */
export interface CallManyOptions<Body = unknown> extends Omit<ChildOptions, 'dedupId' | 'cost'> {
  /** The estimated cost of every child, or a function that returns the cost of one body. */
  readonly cost?: Cost | ((body: Body, index: number) => Cost | undefined) | undefined;
  /**
   * Returns the JSON value, such as an ID, by which a resumed handler finds the child of a body.
   * Use it if the bodies contain a timestamp or a signed URL. Other bodies must get other values.
   * Default: the whole body.
   */
  readonly identity?: ((body: Body, index: number) => unknown) | undefined;
  /** Waits for every child, and returns the outcomes like `Promise.allSettled`. Default: `false`. */
  readonly settle?: boolean | undefined;
}

export interface Parent {
  readonly key: string | undefined;
  readonly priority: number;
  readonly attributes: Readonly<Record<string, string>>;
}

export function checkSwitch(name: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean')
    throw invalidCall('invalid-parameter', `The option "${name}" must be true or false.`);
}

/** Returns the fields of a child's message, with those that it inherits. */
export function resolveChildFields(
  parent: Parent,
  { inherit, ...own }: ChildOptions,
): MessageFields {
  checkSwitch('inherit', inherit);
  if (inherit !== true) return own;
  const { key = parent.key, priority = parent.priority } = own;
  // Invalid attributes, such as a `Map`, are left for validation to reject.
  if (!isPlain(own.attributes ?? null)) return { ...own, key, priority };
  const excluded = ['name', ...listTraceAttributes()];
  const inherited = Object.entries(parent.attributes).filter(
    ([name]) => !excluded.includes(name) && !name.startsWith('rrmq-'),
  );
  const attributes = { ...Object.fromEntries(inherited), ...own.attributes };
  return { ...own, key, priority, attributes };
}
