// What the hidden commands of `rrmq-node` that restore a backup tell the CLI. They share their
// standard output with any module that `NODE_OPTIONS` preloads, so each report is a marked line.

export type ScratchReport =
  | { readonly kind: 'serving'; readonly url: string; readonly token: string }
  | { readonly kind: 'failed'; readonly reason: string };

const MARK = 'rrmq-report ';

/** The first line break ends any unfinished line of another module. */
export const formatReport = (report: ScratchReport): string =>
  `\n${MARK}${JSON.stringify(report)}\n`;

/** Returns `undefined` for a line that is not a complete report. */
export function parseReport(line: string): ScratchReport | undefined {
  if (!line.startsWith(MARK)) return undefined;
  try {
    return JSON.parse(line.slice(MARK.length)) as ScratchReport;
  } catch {
    return undefined;
  }
}
