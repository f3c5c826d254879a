import {
  type Block,
  type Change,
  type Durable,
  OUTER,
  type Program,
  type Statement,
  type Step,
  isConcurrent,
} from './program.ts';
import { Random } from './random.ts';

/** Where a block stands. The restrictions keep every program within the contract of durable steps. */
interface Place {
  readonly depth: number;
  /**
   * Whether the time at which the block proceeds can decide something, such as a race. Nothing records the duration of
   * ordinary work, so a durable call must directly follow such work here.
   */
  readonly isContested: boolean;
  /** A recorded step never runs again, so its function must leave no branch running. */
  readonly isInStep: boolean;
  readonly hasLimiter: boolean;
  /** Failures are more frequent where the handler survives them. */
  readonly isGuarded: boolean;
}

const DEPTH_MAX = 3;

/** What a program may contain besides the usual statements. */
export interface Features {
  /** What a deploy does to the program's steps. */
  readonly change: Change | undefined;
  /** Whether those steps include sleeps, which can suspend a run that is behind. */
  readonly changesWaits: boolean;
  readonly sharedLimiter: Step['sharedLimiter'];
  /** Whether errors often escape from the handler. */
  readonly failsOften: boolean;
  readonly racesOften: boolean;
  readonly recordsRaces: boolean;
}

export function generateProgram(seed: number, features: Features): Program {
  const body = new Generator(seed, features).program();
  const random = new Random('output', seed);
  // Output delays the recording of steps, so some programs have none.
  const emitChance = random.pick([0, 0, 0, 0, 0.2, 0.5, 1]);
  const mayStamp = !isConcurrent(body) && random.chance(0.7);
  const [holdsResource, listens] = [random.chance(0.15), random.chance(0.1)];
  // A resumed handler can recognize a changed value only by its position among the steps of a single branch.
  const isStamped = mayStamp && !listens;
  return { seed, body, emitChance, isStamped, holdsResource, listens };
}

class Generator {
  readonly #random: Random;
  readonly #features: Features;
  /** How many more durable calls the program should get. */
  #budget: number;
  #names = 0;

  constructor(seed: number, features: Features) {
    this.#random = new Random('program', seed);
    this.#features = features;
    // Most faults show in small programs, which take less time.
    this.#budget = this.#random.pick([1, 2, 2, 2, 3, 3, 4, 5, 7, 10]);
  }

  program(): Block {
    const place = {
      depth: 0,
      isContested: false,
      isInStep: false,
      hasLimiter: false,
      isGuarded: false,
    };
    const body: Statement[] = [];
    while (this.#budget > 0) body.push(this.#statement(place));
    // A last wait makes the job resume after everything else has happened.
    if (this.#random.chance(0.5)) body.push(this.#wait(place));
    if (this.#random.chance(0.3)) body.push(this.#ordinary(place));
    return body;
  }

  #name(prefix: string): string {
    return `${prefix}${++this.#names}`;
  }

  #block(outer: Place, changes: Partial<Place> = {}): Statement[] {
    const place = { ...outer, depth: outer.depth + 1, ...changes };
    const length = this.#budget > 0 ? this.#random.pick([1, 1, 1, 2, 2, 3]) : 1;
    return Array.from({ length }, () => this.#statement(place));
  }

  #statement(place: Place): Statement {
    const random = this.#random;
    if (place.hasLimiter && random.chance(0.6))
      return { kind: 'limited', body: this.#block(place, { hasLimiter: false }) };
    const { change } = this.#features;
    const changesSteps = change !== undefined && change !== 'records';
    if (changesSteps && random.chance(0.2)) return this.#change(change, place);
    if (this.#features.racesOften && place.depth === 0 && random.chance(0.4))
      return this.#parallel(place, 'race');
    if (random.chance(0.22)) return this.#ordinary(place);
    const mayNest = this.#budget > 0 && place.depth < DEPTH_MAX;
    if (!mayNest || random.chance(place.depth === 0 ? 0.25 : 0.65)) return this.#durable(place);
    const kind = random.pick([
      ...Array.from({ length: 6 }, () => 'parallel' as const),
      ...(['try', 'try', 'nested', 'nested', 'loop', 'helper', 'timeout'] as const),
      ...(!place.isInStep ? (['queue', 'queue', 'queue'] as const) : []),
    ]);
    if (kind === 'queue') return this.#queue(place);
    if (kind === 'try') return this.#try(place);
    if (kind === 'nested') return this.#nested(place);
    if (kind === 'loop') return { kind, times: random.integer(2, 3), body: this.#block(place) };
    if (kind === 'parallel' || place.isInStep) return this.#parallel(place);
    const name = this.#name(kind);
    if (kind === 'helper')
      return { kind, name, helper: this.#block(place), body: this.#block(place) };
    const body = this.#block(place, { isContested: true });
    // Only a call that directly follows the timer records that it has won.
    const ifLate = this.#durable(place);
    const isDelayed = ifLate.kind === 'step' && ifLate.sharedLimiter === 'around';
    return {
      kind,
      name,
      body,
      ifLate: isDelayed ? { ...ifLate, sharedLimiter: undefined } : ifLate,
    };
  }

  #change(change: Exclude<Change, 'records'>, place: Place): Statement {
    const step = (): Durable => {
      const [name, pace] = [this.#name('changed'), this.#random.pick(['slow', 'quick'] as const)];
      if (this.#features.changesWaits && pace === 'slow') return { kind: 'sleep', name };
      const options = { maxFailures: undefined, failures: 0, sharedLimiter: undefined };
      return { kind: 'step', name, pace, ...options, body: [] };
    };
    const [a, b] = [step(), step()];
    const versions = {
      adds: { before: [], after: [a] },
      removes: { before: [a], after: [] },
      renames: { before: [a], after: [b] },
      reorders: { before: [a, b], after: [b, a] },
    };
    // Nothing could record the time of a branch that makes no call in one version.
    const next = place.isContested ? this.#durable(place) : undefined;
    return { kind: 'change', ...versions[change], next };
  }

  #ordinary(place: Place): Statement {
    const kind = this.#random.chance(0.7) ? 'io' : 'progress';
    const name = this.#name(kind);
    return { kind, name, next: place.isContested ? this.#durable(place) : undefined };
  }

  #durable(place: Place): Durable {
    return this.#random.chance(0.45) ? this.#step(place) : this.#wait(place);
  }

  #fails({ isGuarded }: Place): boolean {
    return this.#random.chance(isGuarded ? 0.4 : this.#features.failsOften ? 0.25 : 0.04);
  }

  #wait(place: Place): Durable {
    this.#budget--;
    const kind = this.#random.pick(['child', 'sleep', 'signal'] as const);
    const name = this.#name(kind);
    if (kind === 'child') return { kind, name, fails: this.#fails(place) };
    if (kind === 'sleep') return { kind, name };
    const arrival = this.#random.pick(['early', 'early', 'late', 'timely', 'too-late'] as const);
    return { kind, name, arrival };
  }

  #queue(place: Place): Statement {
    const random = this.#random;
    const arrivals = Array.from({ length: random.integer(1, 3) }, () =>
      random.pick(['early', 'early', 'early', 'timely', 'timely', 'too-late'] as const),
    );
    if (random.chance(0.4)) arrivals.push('too-late');
    this.#budget -= arrivals.length;
    const name = this.#name('queue');
    return { kind: 'queue', name, arrivals, body: random.chance(0.8) ? this.#block(place) : [] };
  }

  #step(place: Place): Step {
    this.#budget--;
    const random = this.#random;
    const fails = this.#fails(place);
    const pace = random.pick(['slow', 'slow', 'quick'] as const);
    // A stopping worker waits for an enclosing step, whose permit a step that will not start could hold.
    const mayLimit = !place.isInStep || this.#features.sharedLimiter === 'inside';
    const sharedLimiter = random.chance(0.6) && mayLimit ? this.#features.sharedLimiter : undefined;
    const step = { kind: 'step', name: this.#name('step'), pace, sharedLimiter, body: [] } as const;
    if (random.chance(0.55)) return { ...step, maxFailures: undefined, failures: fails ? 1 : 0 };
    const maxFailures = random.integer(1, 3);
    const failures = fails ? maxFailures : random.integer(0, maxFailures - 1);
    const hangs = failures > 0 && maxFailures < 3 && random.chance(0.25);
    return { ...step, maxFailures, failures, pace: hangs ? 'hung' : pace };
  }

  #nested(place: Place): Step {
    // The inner steps could wait forever for a shared limiter that this step holds.
    const outer = { name: this.#name(OUTER), pace: 'slow', sharedLimiter: undefined } as const;
    const step = { ...this.#step(place), ...outer };
    if ((step.maxFailures ?? 1) === 1)
      return { ...step, body: this.#block(place, { isInStep: true, hasLimiter: false }) };
    // A retry makes the same calls again. They succeed in sequence, so that every attempt gets the same results.
    const inner = {
      ...this.#step({ ...place, isInStep: true }),
      failures: 0,
      pace: 'slow',
    } as const;
    const sleep = { kind: 'sleep', name: this.#name('sleep') } as const;
    return { ...step, body: this.#random.chance(0.5) ? [inner] : [inner, sleep] };
  }

  #try(place: Place): Statement {
    const random = this.#random;
    const catches = random.chance(0.85);
    const rethrows = catches && random.chance(place.isGuarded ? 0.4 : 0.15);
    return {
      kind: 'try',
      name: this.#name('try'),
      body: this.#block(place, { isGuarded: true }),
      onError: catches ? (random.chance(0.8) ? this.#block(place) : []) : undefined,
      rethrows,
      cleanup: !catches || random.chance(0.3) ? this.#block(place) : [],
    };
  }

  #parallel(place: Place, given?: 'race'): Statement {
    const random = this.#random;
    const combinator =
      given ?? random.pick(['all', 'all', 'allSettled', 'race', 'race', 'any'] as const);
    const name = this.#name(combinator);
    const limit = random.chance(0.2) ? random.integer(1, 2) : undefined;
    const hasWinner = combinator === 'race' || combinator === 'any';
    const { change, recordsRaces } = this.#features;
    const always = recordsRaces ? 'always' : undefined;
    const records =
      combinator !== 'race' ? undefined : change === 'records' ? 'after the deploy' : always;
    const changes = {
      isContested: place.isContested || combinator !== 'allSettled' || limit !== undefined,
      hasLimiter: place.hasLimiter || limit !== undefined,
      isGuarded: place.isGuarded || combinator === 'allSettled' || combinator === 'any',
    };
    const branches = Array.from({ length: random.pick([2, 2, 3]) }, () => {
      const branch = this.#block(place, changes);
      // Work at the end of a branch cannot fail, so it does not decide which error `all` throws. `job.race` records its effect.
      if (
        (combinator === 'all' || records === 'always') &&
        !place.isContested &&
        random.chance(0.2)
      )
        branch.push(this.#ordinary(place));
      return branch;
    });
    const consequence = (): Block =>
      hasWinner && random.chance(0.5) ? [this.#durable(place)] : [];
    return {
      kind: 'parallel',
      name,
      combinator,
      records,
      branches,
      limit,
      joins: combinator !== 'allSettled' && (place.isInStep || random.chance(0.15)),
      ifFirst: consequence(),
      otherwise: consequence(),
    };
  }
}
