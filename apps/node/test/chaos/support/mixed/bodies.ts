/** A job's tag identifies it in every topic and under every message ID. Its body names the tag and its own length. */
export const bodyOf = (tag: string, length: number): string =>
  `${tag}/${length}/`.padEnd(length, `${tag} `);

export const resultOf = (tag: string): string => `result of ${tag}`;

/** The fields in which a response can carry a body. */
export interface Content {
  readonly body?: unknown;
  readonly bodyBase64?: string;
  readonly preview?: string;
}

/** Returns the tag of a message, or `undefined` if its body is not one that the workload has sent. */
export function tagOf({ body, bodyBase64, preview }: Content): string | undefined {
  const text = preview ?? (bodyBase64 === undefined ? body : atob(bodyBase64));
  if (typeof text !== 'string') return undefined;
  const [, tag, length] = /^"?(job-\d+)\/(\d+)\//.exec(text) ?? [];
  if (tag === undefined) return undefined;
  return preview !== undefined || text === bodyOf(tag, Number(length)) ? tag : undefined;
}
