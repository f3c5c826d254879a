/** What the SDK needs to know about the contract's endpoints. Builds contain only the results, and so need no Zod. */
import {
  type Endpoint,
  type V1Endpoint,
  type V1EndpointName,
  endpoints,
  problemCodes as problems,
  problemSchema,
  v1Endpoints,
} from '@rrmq/contract';
import {
  type OptionContext,
  type OptionIn,
  type RepeatRule,
  deliverySchema,
  listOptions,
  peekedSchema,
  rateSchema,
  repeatRuleOf,
  topicSettings,
} from '@rrmq/contract/internal';
import type { Shape } from './shape.ts';

interface Route extends Pick<V1Endpoint, 'method' | 'path'> {
  /** Set if any node serves the route from its local state. Other routes need the leader. */
  readonly isLocal?: true;
  readonly needsAdmin?: true;
  /** Set if a request is not safe to repeat at any time. */
  readonly repeatRule?: Exclude<RepeatRule, 'safe'>;
}

/** The route of each endpoint, and a description of each of its successful JSON responses by HTTP status. */
type Routes<Name extends string, Reply> = Readonly<
  Record<Name, Route & { readonly replies: Readonly<Record<number, Reply>> }>
>;

type Schema = Endpoint['replies'][number];

/** The part of a Zod schema's definition that decides its shape. */
interface Definition {
  readonly type: string;
  readonly format?: string;
  readonly shape?: Readonly<Record<string, Schema>>;
  readonly catchall?: Schema;
  readonly innerType?: Schema;
  readonly element?: Schema;
  readonly options?: readonly Schema[];
  readonly values?: readonly unknown[];
  readonly entries?: object;
}

const problem = v1Endpoints.listProblems.replies[200].shape.problems.element.shape;
const advice = problem.adviceItems.element.shape;

/** The enums to which later releases can add values. One new value must not fail a whole response. */
const OPEN_ENUMS = new Set<Schema>([
  problem.kind,
  problem.action.unwrap(),
  advice.code,
  advice.remark.unwrap(),
]);

/**
 * Converts a response schema. Bounds and custom rules are left to the node.
 * @throws {Error} for a schema that changes its value, such as one with a default.
 */
function toShape(schema: Schema): Shape {
  const { type, format, shape, catchall, innerType, element, options, values, entries } =
    schema.def as Definition;
  if (shape !== undefined) {
    const fields = Object.entries(shape).map(([name, field]) =>
      field.type === 'optional'
        ? ([name, toShape(field), true] as const)
        : ([name, toShape(field)] as const),
    );
    return catchall?.type === 'unknown' ? { fields, isOpen: true } : { fields };
  }
  if (type === 'optional' && innerType !== undefined) return toShape(innerType);
  if (type === 'nullable' && innerType !== undefined)
    return { anyOf: [toShape(innerType), { values: [null] }] };
  if (element !== undefined) return { items: toShape(element) };
  if (options !== undefined) return { anyOf: options.map(toShape) };
  if (values !== undefined) return { values };
  if (OPEN_ENUMS.has(schema)) return 'string';
  if (entries !== undefined) return { values: Object.values(entries) };
  if (type === 'string') return format === 'datetime' ? 'time' : 'string';
  if (type === 'number') return 'isInt' in schema && schema.isInt === true ? 'integer' : 'number';
  if (type === 'custom') return 'record';
  if (type === 'boolean' || type === 'unknown') return type;
  throw new Error(`The SDK cannot check a response with a Zod schema of the type "${type}".`);
}

function listRequired(schema: Schema): string[] {
  const shape = toShape(schema);
  const fields = typeof shape === 'object' && 'fields' in shape ? shape.fields : [];
  return fields.flatMap(([name, , isOptional]) => (isOptional ? [] : [name]));
}

function summarize<Name extends string, Reply>(
  definitions: Readonly<
    Record<Name, Route & Pick<V1Endpoint, 'access' | 'answeredBy' | 'replies'>>
  >,
  describe: (schema: Schema) => Reply,
): Routes<Name, Reply> {
  const summaries = (Object.keys(definitions) as Name[]).map((name) => {
    const { method, path, access, answeredBy, replies } = definitions[name];
    const repeatRule = repeatRuleOf(definitions[name]);
    const described = Object.entries(replies).flatMap(([status, schema]) =>
      typeof schema === 'string' || Number(status) >= 400
        ? []
        : [[status, describe(schema)] as const],
    );
    const route = {
      path,
      method,
      ...(access === 'admin' && { needsAdmin: true }),
      ...(answeredBy !== 'leader' && { isLocal: true }),
      ...(repeatRule !== 'safe' && { repeatRule }),
    };
    return [name, { ...route, replies: Object.fromEntries(described) }];
  });
  return Object.fromEntries(summaries) as Routes<Name, Reply>;
}

function listNames<Context extends OptionContext>(context: Context) {
  const names = listOptions(context).map(({ name }) => [name, true]);
  return Object.fromEntries(names) as Readonly<Record<OptionIn<Context>, true>>;
}

export const publishOptions = listNames('publish');
export const childOptions = listNames('child');
export const stepOptions = listNames('step');
/** The top-level fields of a topic's settings. */
export const settingNames: readonly string[] = [
  ...new Set(topicSettings.map(({ path }) => path.replace(/\..*/, ''))),
];
const settingPaths = topicSettings.flatMap(({ kind: type, path }) => {
  if (type !== 'rate' && type !== 'rates') return path;
  const names = [
    ...Object.keys(rateSchema.shape),
    ...(type === 'rates' ? ['unit', 'defaultCost'] : []),
  ];
  return [...names.map((name) => `${path}.${name}`), path];
});
/** The fields of each setting that is an object, by the path of that setting. */
export const settingGroups: Readonly<Record<string, Record<string, true>>> = (() => {
  const groups: Record<string, Record<string, true>> = {};
  for (const path of settingPaths) {
    const dot = path.lastIndexOf('.');
    if (dot !== -1) (groups[path.slice(0, dot)] ??= {})[path.slice(dot + 1)] = true;
  }
  return groups;
})();
/** The fields of a delivery, a stored message and a search result that are not options of a publish. */
export const storedFields: readonly string[] = Object.keys({
  ...deliverySchema.shape,
  ...peekedSchema.shape,
  topic: true,
}).filter((name) => !(name in publishOptions));
export const routes: Routes<V1EndpointName, Shape> = summarize(v1Endpoints, toShape);
/** The SDK needs the root API only where `/v1` has no equivalent. */
const rootEndpoints = { pop: endpoints.pop, status: endpoints.status };
export type RootCall = keyof typeof rootEndpoints;
export const rootRoutes: Routes<RootCall, Shape> = summarize(rootEndpoints, toShape);
export const problemShape: Shape = toShape(problemSchema);

// The web build checks only the required fields of a response, and the error codes.
export const webRoutes: Routes<V1EndpointName, string[]> = summarize(v1Endpoints, listRequired);
export const webRootRoutes: Routes<RootCall, string[]> = summarize(rootEndpoints, listRequired);
export const problemFields: readonly string[] = listRequired(problemSchema);
export const problemCodes: readonly string[] = Object.keys(problems);
