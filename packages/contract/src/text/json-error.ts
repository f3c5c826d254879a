/**
 * Returns the error message of `JSON.parse`, or `undefined` if `text` is valid JSON. The message is cut where it starts
 * to quote the input, which may hold a secret. Only a punctuation mark is named.
 */
export function findJsonError(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    const { message } = error as SyntaxError;
    if (!message.includes('"')) return message;
    return /^Unexpected token '\p{P}'/u.exec(message)?.[0] ?? 'Unexpected token';
  }
}
