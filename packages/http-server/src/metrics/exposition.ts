/** Label names and values in the Prometheus text format, version 0.0.4. */

type Labels = Readonly<Record<string, string | number>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** Formats a gauge. If the value is unknown, no sample is written, because 0 would be misleading. */
export const gauge = (name: string, help: string, value: Sample[] | number = []): string =>
  metricHead(name, help, 'gauge') + sampleLines(name, value);

/** Formats a counter. */
export const counter = (name: string, help: string, value: Sample[] | number): string =>
  metricHead(name, help, 'counter') + sampleLines(name, value);

export const histogram = (name: string, help: string, all: readonly Durations[]): string =>
  metricHead(name, help, 'histogram') + all.map((each) => each.lines(name)).join('');

/**
 * A histogram of durations. The histogram in prom-client would cost more CPU time per request than all other metrics
 * combined.
 */
export class Durations {
  readonly #bounds: readonly number[];
  readonly #labels: Labels;
  /** One count per bound, plus one for values above the highest bound. */
  readonly #counts: number[];
  #seconds = 0;

  /** `bounds` lists the upper bounds of the buckets, in seconds. */
  constructor(bounds: readonly number[], labels: Labels = {}) {
    this.#bounds = bounds;
    this.#labels = labels;
    this.#counts = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  add(seconds: number, count = 1): void {
    let bucket = 0;
    while (seconds > (this.#bounds[bucket] ?? Infinity)) bucket += 1;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + count;
    this.#seconds += seconds * count;
  }

  lines(name: string): string {
    const labels = this.#labels;
    // A scrape can have thousands of histograms, so the labels are escaped once for all buckets.
    const start = `${name}_bucket{${[...formatLabels(labels), 'le="'].join(',')}`;
    let [text, total] = ['', 0];
    for (const [bucket, count] of this.#counts.entries()) {
      total += count;
      text += `${start}${this.#bounds[bucket] ?? '+Inf'}"} ${total}\n`;
    }
    return text + line(`${name}_sum`, labels, this.#seconds) + line(`${name}_count`, labels, total);
  }
}

const metricHead = (name: string, help: string, type: string): string =>
  `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;

function sampleLines(name: string, samples: Sample[] | number): string {
  if (typeof samples === 'number') return line(name, {}, samples);
  return samples.map(({ labels, value }) => line(name, labels, value)).join('');
}

const formatLabels = (labels: Labels): string[] =>
  Object.entries(labels).map(([label, of]) => `${label}="${escaped(String(of))}"`);

function line(name: string, labels: Labels, value: number): string {
  const pairs = formatLabels(labels);
  return `${name}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${value}\n`;
}

const escaped = (text: string): string =>
  text
    .replaceAll('\\', String.raw`\\`)
    .replaceAll('\n', String.raw`\n`)
    .replaceAll('"', String.raw`\"`);
