// Runs the dashboard's sources without a browser. Jest does not compile JSX, and the dashboard needs
// the types of the DOM, so this file loads its modules itself. A dialog is rendered once, without
// effects, and is submitted with the initial values of its fields.
import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { compileFunction } from 'node:vm';
import { transformSync } from '@swc/core';
import * as contract from '../../packages/contract/src/index.ts';
import * as internal from '../../packages/contract/src/internal/index.ts';
import { root } from '../repository-files.ts';

type Props = Readonly<Record<string, unknown>>;
type Component = (props: Props) => unknown;
type Submit = (form: FormData) => Promise<unknown>;

interface Element {
  readonly type: string | Component;
  readonly props: Props;
}

/** The exports of each module that the tests use. */
interface Modules {
  'components/forms.tsx': { Dialog: Component };
  'messages/change-dialog.tsx': { ChangeActions: Component };
  'messages/content.ts': {
    fetchMessage: (topic: string, id: string, signal: AbortSignal) => Promise<object>;
    exportLineOf: (message: object, topic: string) => string;
  };
  'messages/publish-dialog.tsx': { PublishDialog: Component };
  'schedules/schedule-dialog.tsx': { ScheduleDialog: Component };
  'schedules/schedule.tsx': {
    fetchSchedule: (name: string, signal: AbortSignal) => Promise<object>;
  };
}

const ignore = (): void => undefined;
const jsx = (type: Element['type'], props: Props): Element => ({ type, props });

const LIBRARIES: Readonly<Record<string, object>> = {
  '@rrmq/contract': contract,
  '@rrmq/contract/internal': internal,
  'preact/jsx-runtime': { jsx, jsxs: jsx, Fragment: 'fragment' },
  'preact/hooks': {
    useState: (initial: unknown) => [
      typeof initial === 'function' ? (initial as () => unknown)() : initial,
      ignore,
    ],
    useRef: (current: unknown) => ({ current }),
    useEffect: ignore,
    useLayoutEffect: ignore,
  },
};

const compile = (filename: string): string =>
  transformSync(readFileSync(filename, 'utf8'), {
    filename,
    jsc: {
      target: 'es2022',
      parser: { syntax: 'typescript', tsx: filename.endsWith('.tsx') },
      transform: { react: { runtime: 'automatic', importSource: 'preact' } },
    },
    module: { type: 'commonjs' },
  }).code;

/** Lists the elements of a tree, and renders the components in it except for `opaque`. */
function render(tree: unknown, opaque: Component): Element[] {
  if (Array.isArray(tree)) return tree.flatMap((each) => render(each, opaque));
  if (typeof tree !== 'object' || tree === null) return [];
  const { type, props } = tree as Element;
  if (typeof type === 'function' && type !== opaque) return render(type(props), opaque);
  return [{ type, props }, ...render(props['children'], opaque)];
}

/** Returns the data that a browser submits for fields that the user has not edited. */
function readForm(elements: readonly Element[]): FormData {
  const form = new FormData();
  for (const { props } of elements) {
    const { name, type, value, defaultValue, checked, defaultChecked } = props;
    if (typeof name !== 'string') continue;
    if (type !== 'checkbox') form.set(name, `${(value ?? defaultValue ?? '') as string | number}`);
    else if ((checked ?? defaultChecked) === true) form.set(name, 'on');
  }
  return form;
}

export class Dashboard {
  readonly #globals: Props;
  readonly #modules = new Map<string, object>();
  readonly #signal = new AbortController().signal;

  constructor(url: string) {
    this.#globals = {
      location: new URL('/ui/', url),
      document: { addEventListener: ignore },
      addEventListener: ignore,
    };
  }

  /** Returns the line that **Download** saves for a job. */
  async download(topic: string, id: string): Promise<string> {
    const { exportLineOf } = this.#import('messages/content.ts');
    return exportLineOf(await this.#fetchJob(topic, id), topic);
  }

  /** Submits the **Republish** dialog of a job, with `target` as the topic of the copy. */
  async republish(topic: string, id: string, target: string): Promise<void> {
    const { PublishDialog } = this.#import('messages/publish-dialog.tsx');
    const original = await this.#fetchJob(topic, id);
    await this.#submit(jsx(PublishDialog, { topic: target, original }));
  }

  /** Changes the body of a job in its **Edit** dialog. */
  async editJob(topic: string, id: string): Promise<void> {
    const { ChangeActions } = this.#import('messages/change-dialog.tsx');
    const button = ChangeActions({ topic, message: await this.#fetchJob(topic, id) }) as Element;
    const openDialog = button.props['dialog'] as (onClose: () => void) => Element;
    await this.#submit(openDialog(ignore));
  }

  /** Changes the body of a schedule's job in the schedule's **Edit** dialog. */
  async editSchedule(name: string, topic: string): Promise<void> {
    const { ScheduleDialog } = this.#import('schedules/schedule-dialog.tsx');
    const { fetchSchedule } = this.#import('schedules/schedule.tsx');
    const existing = await fetchSchedule(name, this.#signal);
    await this.#submit(jsx(ScheduleDialog, { topic, existing }));
  }

  #fetchJob(topic: string, id: string): Promise<object> {
    return this.#import('messages/content.ts').fetchMessage(topic, id, this.#signal);
  }

  /** Types another body into a dialog and submits it. */
  async #submit(dialog: Element): Promise<void> {
    const { Dialog } = this.#import('components/forms.tsx');
    const elements = render(dialog, Dialog);
    const form = readForm(elements);
    form.set('body', '"edited"');
    const submit = elements.find(({ type }) => type === Dialog)?.props['submit'] as Submit;
    await submit(form);
  }

  #import<Path extends keyof Modules>(path: Path): Modules[Path] {
    return this.#load(resolve(root, 'apps/dashboard/src', path)) as Modules[Path];
  }

  #load(filename: string): object {
    const loaded = this.#modules.get(filename);
    if (loaded !== undefined) return loaded;
    const exports = {};
    this.#modules.set(filename, exports);
    const require = (name: string): object | undefined =>
      /\.tsx?$/.test(name) ? this.#load(resolve(dirname(filename), name)) : LIBRARIES[name];
    const scope = { ...this.#globals, exports, require };
    const run = compileFunction(compile(filename), Object.keys(scope), { filename });
    Reflect.apply(run, undefined, Object.values(scope));
    return exports;
  }
}
