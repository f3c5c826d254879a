// Many endpoints and commands accept the same parameters. A reference describes each of them in one
// table, and the other sections name it and link there.
import { type Row, enumerate, isInside, quoted, rowTables } from './markdown.ts';

/** A section that describes the parameters that belong to no particular call. */
export interface SharedSection {
  readonly title: string;
  readonly names: readonly string[];
}

/** Rows with fewer words than this take less time to read than a link takes to follow. */
const LINKED_WORDS_MIN = 20;
/** A list of at least this many names is shortened if it has every row of a shared section. */
const SUMMARIZED_NAMES_MIN = 5;

interface Description {
  readonly row: Row;
  /** The URL of the section that has the row. */
  readonly url: string;
  /** The title of that section, if it is a shared one. */
  readonly sharedTitle?: string;
}

/** The rows of one section that one other section describes. */
interface Group extends Omit<Description, 'row'> {
  /** The field that contains the rows, or an empty string at the top level. */
  readonly parent: string;
  /** The name of each row in the other section. */
  readonly rows: Map<Row, string>;
}

interface SentenceOptions {
  /** What accepts the rows at the top level. */
  readonly subject: string;
  /** Further links for the sentence. */
  readonly links?: readonly string[];
}

const textOf = ({ cells }: Row): string => cells.join(' | ');

/** Renders tables in reading order, and replaces the rows that it has already rendered with links. */
export class SharedRows {
  private readonly described: Description[] = [];

  /** Notes that the shared section at `url` describes these rows. */
  addShared(title: string, url: string, rows: readonly Row[]): void {
    this.described.push(...rows.map((row) => ({ row, url, sharedTitle: title })));
  }

  /** Renders a shared section with the text that most of `allRows` have for each name. */
  renderShared({ title, names }: SharedSection, url: string, allRows: readonly Row[]): string[] {
    const rows = names.map((name) => findMostCommon(name, allRows));
    this.addShared(title, url, rows);
    return [`## ${title}`, ...rowTables(rows)];
  }

  /** Renders the tables of the section at `url`, followed by sentences that name its shared rows. */
  render(url: string, rows: readonly Row[], { subject, links = [] }: SentenceOptions): string[] {
    const groups = this.groupRepeated(rows).filter(isWorthLinking);
    const linked = groups.flatMap((group) => [...group.rows.keys()]);
    const own = rows.filter((row) => !linked.includes(row));
    this.described.push(...own.map((row) => ({ row, url })));

    const sentences = Array.from(new Set(['', ...groups.map(({ parent }) => parent)]), (parent) => {
      const items = groups
        .filter((group) => group.parent === parent)
        .flatMap((group) => this.linkGroup(group, linked))
        .concat(parent === '' ? links : []);
      if (items.length === 0) return [];
      const hasOthers = own.some(({ name }) => parent === '' || isInside(name, parent));
      const verb = hasOthers ? 'also accepts' : 'accepts';
      return `${parent === '' ? subject : quoted(parent)} ${verb} ${enumerate(items)}.`;
    });
    return [...rowTables(own), ...sentences.flat()];
  }

  private groupRepeated(rows: readonly Row[]): Group[] {
    const groups = new Map<string, Group>();
    // A required field stays in the table, because no call works without it.
    for (const row of rows.filter(({ isRequired }) => !isRequired)) {
      const earlier = this.described.find((each) => isRepetition(row, each.row));
      if (earlier === undefined) continue;
      const parent = row.name.slice(0, -earlier.row.name.length).replace(/\.$/, '');
      const key = `${earlier.url} ${parent}`;
      const group = groups.get(key) ?? { ...earlier, parent, rows: new Map() };
      group.rows.set(row, earlier.row.name);
      groups.set(key, group);
    }
    return [...groups.values()];
  }

  /** Links to the rows of a group. A linked field stands for the fields inside it. */
  private linkGroup({ url, sharedTitle, rows }: Group, linked: readonly Row[]): string[] {
    const isWhole = rows.size === this.described.filter((each) => each.url === url).length;
    if (sharedTitle !== undefined && isWhole && rows.size >= SUMMARIZED_NAMES_MIN)
      return [`all [${sharedTitle.toLowerCase()}](${url})`];
    const names = [...rows]
      .filter(([row]) => !linked.some((outer) => isInside(row.name, outer.name)))
      .map(([, name]) => quoted(name));
    return names.length === 0 ? [] : [`[${names.join(', ')}](${url})`];
  }
}

/** Checks for the same text and name. A nested field such as `message.key` can repeat `key`. */
const isRepetition = (row: Row, earlier: Row): boolean =>
  textOf(row) === textOf(earlier) && `.${row.name}`.endsWith(`.${earlier.name}`);

function isWorthLinking({ sharedTitle, rows }: Group): boolean {
  const words = [...rows.keys()].flatMap(({ cells }) => cells.join(' ').split(' '));
  return sharedTitle !== undefined || words.length >= LINKED_WORDS_MIN;
}

function findMostCommon(name: string, allRows: readonly Row[]): Row {
  const rows = allRows.filter((row) => row.name === name);
  const count = (row: Row): number => rows.filter((each) => isRepetition(each, row)).length;
  const [row] = rows.toSorted((a, b) => count(b) - count(a));
  if (row === undefined || count(row) < 2)
    throw new Error(`No two calls share "${name}". Remove it from the shared sections.`);
  return row;
}
