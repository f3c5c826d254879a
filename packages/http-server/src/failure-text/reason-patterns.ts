// Masks the parts of an error message that differ between jobs, and keeps the parts that tell causes apart. In doubt a
// part stays, because deleting a group that is too large cannot be undone.
//
// Masking takes linear time. Each expression either has a bounded length or consumes everything that it scans.

/** How much of the text around a value decides whether the value is masked. */
const CONTEXT_CHARS = 32;

type Mask = (value: string, before: string, after: string) => string;

/** Replaces the matches of an expression that has no capturing groups. */
const replace = (text: string, values: RegExp, mask: Mask): string =>
  text.replaceAll(values, (value: string, at: number) => {
    const end = at + value.length;
    const before = text.slice(Math.max(at - CONTEXT_CHARS, 0), at);
    return mask(value, before, text.slice(end, end + CONTEXT_CHARS));
  });

const DATE = /\b(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),? (?:\d\d? [A-Z][a-z]{2}|[A-Z][a-z]{2} \d\d?)\b/g;

/** The value in PostgreSQL's `Key (email)=(ann@example.com)`. */
const KEY_VALUE = /(?<=\)=\()[^()]+/g;

const QUOTED = /(?<!\w)(?:"[^"]{0,200}"|'[^']{0,200}'|“[^“”]{0,200}”)(?!\w)/g;
/** The words around a quoted name from the program or its schema, as opposed to a value from a job. */
const BEFORE_NAME =
  /\b(?:argument|attribute|code|column|constraint|database|dependency|error|failed|field|for key|function|host|index|message|method|module|named|package|parameter|property|reading|reason|relation|role|setting|signal|state|status|step|table|topic|type|variable)["']?[:=]? ?$|(?:\bname |Error\(|"path": ?\[ ?)$/i;
const AFTER_NAME = /^ (?:object|is required|is not allowed|is not defined|must)\b/;
/** A sentence, a code such as `card_declined`, or a URL. Their own variable parts are masked later. */
const MEANINGFUL = /^.(?:(?:\S+ ){3}|[a-z]+(?:_[a-z]+)+.$|[A-Z]+(?:_[A-Z]+)+.$|https?:)/;

const maskQuoted: Mask = (value, before, after) => {
  const isJsonKey = /[{,] ?$/.test(before) && after.startsWith(':');
  const isWholeMessage = /(?:^|Error: )$/.test(before) && after === '';
  const isName = BEFORE_NAME.test(before) || AFTER_NAME.test(after);
  return isJsonKey || isWholeMessage || isName || MEANINGFUL.test(value)
    ? value
    : `${value.at(0)}*${value.at(-1)}`;
};

const TOKEN = /[^\s"'`<>()[\]{},;]+/g;
const URL_ORIGIN = /^((?:\w+=)?[a-z][\w+]*:\/\/)(?:[^/@]*@)?([^/?#]*)/i;
const PATH =
  /^(?:[.~]{0,2}\/.|[a-z]:\\)|^[^/]+\/.*\.[a-z]\w{1,3}$|\.(?:csv|docx?|gif|jpe?g|mp[34]|pdf|png|txt|xlsx?|zip)$/i;

/** Masks an email address, a path, or the path of a URL. The host stays, because it names the failing service. */
const maskLocation: Mask = (token, before) => {
  const value = token.replace(/[.:!?]$/, '');
  const end = token.slice(value.length);
  const [origin, scheme, host] = URL_ORIGIN.exec(value) ?? [];
  if (origin !== undefined) return `${scheme}${host}${origin === value ? '' : '/*'}${end}`;
  const isPath = PATH.test(value) && !/module .$/.test(before);
  return isPath || /\w@\w/.test(value) ? `*${end}` : token;
};

const WORD = /[\w-]+|\*+/g;
/** A word with a digit, a hexadecimal ID, or a prefixed ID such as `cus_NffrFeUfNVbHib`. */
const VARIABLE_WORD = /\d|^[a-f]{7,}$|^[a-z]+_(?=[a-z]*[A-Z])[A-Za-z]{12,}$/;
/** Error classes, vendors' error codes and names of technologies that contain a digit. */
const FIXED_WORD =
  /(?:Error|Exception)$|^(?:ERR_\w+|E11\d{3}|P[1-3]0\d\d|ORA-\d{5}|[sS]3|utf-?8|base64|psycopg2|sqlite3|urllib3)$/;
const BEFORE_CODE =
  /(?:\b(?:(?:error|exit|response|status)[ _]?code|errno|sqlstate|status|signal|with code)["']?[:=]? ?[(["']?|(?:^|[:,;{] |[[({,])["']?code["']?[:= ] ?["']?|\b(?:error|exited with) |Error: \()$/i;
const BEFORE_SCHEMA_NAME = /\b(?:column|constraint|reading|relation|table) ["']$/i;
/** A longer word after "error" is the ID of an incident or a request. */
const CODE = /^(?:-?\w{1,6}|[A-Z]+-?\d{1,6}|0x[\da-fA-F]{8})$/;
const BEFORE_STATUS =
  /(?:^|\b(?:code|got|https?(?:\/[\d.]+)?|received|responded|response|returned|smtp|with):? |(?:error|exception|failed|rejected):? ["']?|\()$/i;
const AFTER_STATUS =
  /^:? \(?(?:Bad|Client Error|Conflict|Forbidden|Gateway|Gone|Internal|Not [A-Z]|Payment|Server Error|Service|Too Many|Unauthorized|Unprocessable|[45]\.\d\.|error\b|from\b|response\b|status\b)/;
const AFTER_QUANTITY = /^(?:[.,]\d| (?:ms|bytes|characters|items|records|rows|seconds|of)\b)/;
const BEFORE_PORT = /(?:\d\.\d+\.\d+:|::1\]?:|localhost:|\bport[ =])$/;
/** Higher ports are ephemeral, so they do not identify a service. */
const SERVICE_PORT_MAX = 32_767;

function isCode(word: string, before: string, after: string): boolean {
  if (FIXED_WORD.test(word)) return true;
  if (AFTER_QUANTITY.test(after)) return false;
  if (BEFORE_PORT.test(before)) return Number(word) <= SERVICE_PORT_MAX;
  const isStatus =
    /^[3-5][0-5]\d$/.test(word) && (BEFORE_STATUS.test(before) || AFTER_STATUS.test(after));
  return (
    isStatus || BEFORE_SCHEMA_NAME.test(before) || (CODE.test(word) && BEFORE_CODE.test(before))
  );
}

/** In the place of a code, other values become `**`, because `*` selects every code there. See `withAnyCode`. */
const maskWord: Mask = (word, before, after) => {
  if (word !== '*' && (!VARIABLE_WORD.test(word) || isCode(word, before, after))) return word;
  return BEFORE_CODE.test(before) ? '**' : '*';
};

/** The code that an SDK has added to a message. */
export const CODE_TAG = /( \[code: [^\]*]{1,100}\])/;

function maskMessage(message: string): string {
  const plain = message.replaceAll(DATE, '*').replaceAll(KEY_VALUE, '*');
  const located = replace(replace(plain, QUOTED, maskQuoted), TOKEN, maskLocation);
  return replace(located, WORD, maskWord).replaceAll(/\*(?:(?:[.,:+]|, )\*)+/g, '*');
}

/** Replaces the IDs, numbers, times, addresses and quoted values in a line with `*`. Status and error codes stay. */
export const toPattern = (line: string): string =>
  line
    .split(CODE_TAG)
    .map((part, index) => (index % 2 === 0 ? maskMessage(part) : part))
    .join('');

/** Widens `status code 402` to `status code *`, which a user can type but which is never the pattern of a group. */
export function withAnyCode(pattern: string): string {
  const message = pattern.replace(CODE_TAG, '');
  const widened = replace(message, WORD, (word, before) =>
    /[\d*]/.test(word) && BEFORE_CODE.test(before) ? '*' : word,
  );
  return widened === message ? pattern : widened;
}
