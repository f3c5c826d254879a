/** Recognizes `(job, done)`. This is the only place where the SDK reads a function's source. */

const NAMES: readonly string[] = ['done', 'cb', 'callback'];

/** Matches a comment, a string, a template or a regular expression. */
const NOT_CODE =
  /\/\/.*|\/\*[^]*?\*\/|(["'])(?:\\.|(?!\1)[^\\\n])*\1|`(?:\\[^]|[^\\`])*`|\/(?<=[(,=:!&|?>]\s*\/)(?:\\.|[^\\/\n])+\//g;

/** Returns whether a handler's second and last parameter is named like a callback, and is used. */
export function takesCallback(handler: (...args: never[]) => unknown): boolean {
  if (handler.length !== 2) return false;
  const code = Function.prototype.toString.call(handler).replaceAll(NOT_CODE, keepPlaceholders);
  const { parameters, body } = splitFunction(code);
  const name = parameters[1]?.trim() ?? '';
  if (!NAMES.includes(name)) return false;
  // A property of that name, as in `item.done` or `{ done: true }`, is no use of the parameter.
  const variables = body.replaceAll(/\.\s*[\w$#]+|[{,]\s*[\w$]+\s*:/g, ' ');
  return variables.split(/[^\w$]+/).includes(name);
}

const keepPlaceholders = (text: string): string =>
  text.startsWith('`') ? ` ${text.match(/\$\{[^}]*\}?/g)?.join(' ') ?? ''} ` : ' ';

function splitFunction(code: string): { parameters: string[]; body: string } {
  const parameters: string[] = [];
  let start = code.indexOf('(') + 1;
  let depth = 0;
  for (let at = start; at < code.length && depth >= 0; at++) {
    const char = code.charAt(at);
    if ('([{'.includes(char)) depth += 1;
    if (')]}'.includes(char)) depth -= 1;
    if (depth < 0 || (depth === 0 && char === ',')) {
      parameters.push(code.slice(start, at));
      start = at + 1;
    }
  }
  return { parameters, body: code.slice(start) };
}
