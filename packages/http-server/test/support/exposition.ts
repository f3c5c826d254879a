/** One sample in the output of `/metrics`. */
interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export interface Family {
  readonly type: string;
  readonly help: string;
  readonly samples: readonly Sample[];
}

const NAME = '[a-zA-Z_:][a-zA-Z0-9_:]*';
const LABEL = String.raw`[a-zA-Z_][a-zA-Z0-9_]*="(?:[^"\\\n]|\\[\\"n])*"`;
const HELP = new RegExp(String.raw`^# HELP (${NAME}) (.+)$`);
const TYPE = new RegExp(String.raw`^# TYPE (${NAME}) (counter|gauge|histogram|summary)$`);
const SAMPLE = new RegExp(String.raw`^(${NAME})(?:\{(${LABEL}(?:,${LABEL})*)\})? (\S+)$`);
const NUMBER = /^(?:[+-]?Inf|NaN|[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)$/i;

/**
 * Parses the Prometheus text format, version 0.0.4. Throws on anything a scraper would reject or misread: invalid
 * lines, duplicate or late family descriptions, interleaved families and duplicate samples.
 */
export function parseExposition(text: string): Map<string, Family> {
  const families = new Map<string, { type: string; help: string; samples: Sample[] }>();
  const seen = new Set<string>();
  let name = '';
  if (!text.endsWith('\n')) throw new Error('the last line does not end');
  for (const line of text.split('\n')) {
    const [, helped, help = ''] = HELP.exec(line) ?? [];
    const [, typed, type = ''] = TYPE.exec(line) ?? [];
    const family = families.get(name);
    if (line === '') continue;
    if (helped !== undefined) {
      if (families.has(helped)) throw new Error(`${helped} is described twice`);
      families.set(helped, { type: '', help, samples: [] });
      name = helped;
    } else if (typed !== undefined) {
      if (family === undefined || typed !== name || family.type !== '') throw new Error(line);
      family.type = type;
    } else {
      const sample = parseSample(line);
      const suffix = family?.type === 'histogram' ? '(?:_bucket|_sum|_count)' : '';
      const isOwn = new RegExp(`^${name}${suffix}$`).test(sample.name);
      if (family === undefined || family.type === '' || !isOwn)
        throw new Error(`misplaced: ${line}`);
      const key = line.slice(0, line.lastIndexOf(' '));
      if (seen.has(key)) throw new Error(`twice: ${key}`);
      seen.add(key);
      family.samples.push(sample);
    }
  }
  return families;
}

function parseSample(line: string): Sample {
  const [, name, labels = '', value = ''] = SAMPLE.exec(line) ?? [];
  if (name === undefined || !NUMBER.test(value)) throw new Error(`this is no sample: ${line}`);
  const pairs = [...labels.matchAll(new RegExp(LABEL, 'g'))].map(([pair]): [string, string] => {
    const mark = pair.indexOf('=');
    return [pair.slice(0, mark), JSON.parse(pair.slice(mark + 1)) as string];
  });
  return {
    name,
    labels: Object.fromEntries(pairs),
    value: Number(value.replace('Inf', 'Infinity')),
  };
}
