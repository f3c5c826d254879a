// Many endpoints and commands accept the same parameters. A reference describes each of them in one
// table, and the other sections name it and link there.
import { type Row, rowTable } from './markdown.ts';

/** A section of the page that describes the parameters that belong to no particular call. */
export interface SharedSection {
  readonly title: string;
  readonly names: readonly string[];
}

/** Rows with fewer words than this take less time to read than a link takes to follow. */
const LINKED_WORDS_MIN = 20;

interface Description {
  readonly row: Row;
  /** Markdown link to the section that has the row. */
  readonly link: string;
  readonly isOnSharedPage: boolean;
}

const textOf = ({ cells }: Row): string => cells.join(' | ');

/** Renders tables in reading order, and replaces the rows that it has already rendered with links. */
export class SharedRows {
  private readonly described: Description[] = [];

  /** Renders a shared section with the text that most of `allRows` have for each name. */
  renderShared(
    { title, names }: SharedSection,
    link: string,
    head: readonly string[],
    allRows: readonly Row[],
  ): string[] {
    const rows = names.map((name) => findMostCommon(name, allRows));
    this.described.push(...rows.map((row) => ({ row, link, isOnSharedPage: true })));
    return [`## ${title}`, ...rowTable(head, rows)];
  }

  /** Renders one table of the section at `link`, followed by a list of its shared rows. */
  render(link: string, head: readonly string[], rows: readonly Row[]): string[] {
    const groups = this.groupRepeated(rows).filter(isWorthLinking);
    const linked = new Set(groups.flatMap((group) => [...group.rows.keys()]));
    const own = rows.filter((row) => !linked.has(row));
    this.described.push(...own.map((row) => ({ row, link, isOnSharedPage: false })));
    if (groups.length === 0) return rowTable(head, own);
    const kind = `${head[0]}s`;
    return [
      ...rowTable(head, own),
      own.length === 0 ? `${kind}:` : `Other ${kind.toLowerCase()}:`,
      groups.map(renderGroup).join('\n'),
    ];
  }

  private groupRepeated(rows: readonly Row[]): Group[] {
    const groups = new Map<string, Group>();
    // A required field stays in the table, because no call works without it.
    for (const row of rows.filter(({ isRequired }) => !isRequired)) {
      const earlier = this.described.find((each) => isRepetition(row, each.row));
      if (earlier === undefined) continue;
      const { link, isOnSharedPage } = earlier;
      const parent = row.name.slice(0, -earlier.row.name.length).replace(/\.$/, '');
      const key = `${link} ${parent}`;
      const group = groups.get(key) ?? { link, isOnSharedPage, parent, rows: new Map() };
      group.rows.set(row, earlier.row.name);
      groups.set(key, group);
    }
    return [...groups.values()];
  }
}

/** The rows of one table that one other section describes. */
interface Group extends Omit<Description, 'row'> {
  /** The field that contains the rows, or an empty string at the top level. */
  readonly parent: string;
  /** The name of each row in the other section. */
  readonly rows: Map<Row, string>;
}

/** Checks for the same text and name. A nested field such as `message.key` can repeat `key`. */
const isRepetition = (row: Row, earlier: Row): boolean =>
  textOf(row) === textOf(earlier) && `.${row.name}`.endsWith(`.${earlier.name}`);

function isWorthLinking({ isOnSharedPage, rows }: Group): boolean {
  const words = [...rows.keys()].flatMap(({ cells }) => cells.join(' ').split(' '));
  return isOnSharedPage || words.length >= LINKED_WORDS_MIN;
}

function renderGroup({ link, parent, rows }: Group): string {
  const names = Array.from(rows.values(), (name) => `\`${name}\``).join(', ');
  return `- ${parent === '' ? '' : `In \`${parent}\`: `}${names} (see ${link})`;
}

function findMostCommon(name: string, allRows: readonly Row[]): Row {
  const rows = allRows.filter((row) => row.name === name);
  const count = (row: Row): number => rows.filter((each) => isRepetition(each, row)).length;
  const [row] = rows.toSorted((a, b) => count(b) - count(a));
  if (row === undefined || count(row) < 2)
    throw new Error(`No two calls share "${name}". Remove it from the shared sections.`);
  return row;
}
