import { isUtf8 } from 'node:buffer';
import { awsError } from '../errors.ts';

/** The parameters of a Query request as a tree, in which each part of a dotted name is one level. */
export interface FormNode {
  value?: string;
  children?: Map<string, FormNode>;
}

/** A batch of ten messages with ten attributes each has about 400 parameters. */
const PARAMETERS_MAX = 2_000;
/** The longest names, which belong to the attributes of an SNS batch entry, have 8 parts and about 80 characters. */
const DEPTH_MAX = 12;
const NAME_LENGTH_MAX = 512;

const malformed = (reason: string): Error => awsError('MalformedQueryString', reason);

/** Parses the parameters in a query string and a form body. Throws an `AwsError` if they are malformed. */
export function parseForm(query: string, body: Buffer): FormNode {
  if (!isUtf8(body)) throw malformed('The request body is not valid UTF-8.');
  const pairs = textOf(query, body).split('&', PARAMETERS_MAX + 1);
  if (pairs.length > PARAMETERS_MAX)
    throw malformed(`The request has too many parameters. The limit is ${PARAMETERS_MAX}.`);
  const root: FormNode = {};
  for (const pair of pairs) {
    if (pair === '') continue;
    const mark = pair.indexOf('=');
    const name = decode(mark === -1 ? pair : pair.slice(0, mark));
    const value = mark === -1 ? '' : decode(pair.slice(mark + 1));
    const node = nodeAt(root, name);
    // A signature does not cover the order of query parameters, so the order must not decide between two values.
    if (node.value !== undefined && node.value !== value)
      throw malformed(`The parameter ${name} appears more than once.`);
    node.value = value;
  }
  return root;
}

const [PLUS, SPACE] = [0x2b, 0x20];

/** Joins both sources, and turns each `+` into a space. With millions of spaces, `replaceAll` would stall the node. */
function textOf(query: string, body: Buffer): string {
  const bytes = Buffer.concat([Buffer.from(`${query}&`), body]);
  for (let index = 0; index < bytes.length; index += 1)
    if (bytes[index] === PLUS) bytes[index] = SPACE;
  return bytes.toString();
}

function nodeAt(root: FormNode, name: string): FormNode {
  const parts = name.split('.', DEPTH_MAX + 1);
  if (name.length > NAME_LENGTH_MAX || parts.length > DEPTH_MAX)
    throw malformed('A parameter name is too long or is nested too deeply.');
  let node = root;
  for (const part of parts) {
    node.children ??= new Map();
    const child = node.children.get(part) ?? {};
    node.children.set(part, child);
    node = child;
  }
  return node;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw malformed('A parameter is not valid percent-encoded UTF-8.');
  }
}

const INDEX = /^\d{1,9}$/;

/**
 * Returns the items of a list or map in the order of their indexes, which may have gaps. Older AWS SDKs omit the index
 * of a single item.
 */
export function itemsOf(node: FormNode | undefined, name: string): FormNode[] {
  if (node === undefined) return [];
  const children = [...(node.children ?? [])];
  if (children.length === 0) return node.value === '' ? [] : [node];
  if (children.every(([part]) => /^[A-Z]/.test(part))) return [node];
  if (!children.every(([part]) => INDEX.test(part)))
    throw awsError('MalformedInput', `The parameter ${name} has an invalid index.`);
  return children.toSorted(([a], [b]) => Number(a) - Number(b)).map(([, item]) => item);
}
