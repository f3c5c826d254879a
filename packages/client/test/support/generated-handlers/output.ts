/** Compares the output of a finished job with the output of the oracle's uninterrupted run. */
import type { OutputEvent, Topic } from '@rrmq/client';
import { COMMON_TEXT, type Emission, attemptName } from './interpreter.ts';
import type { Script } from './oracle.ts';
import { isOrdinary } from './plan.ts';
import { isConcurrent, isOuterStep } from './program.ts';

/** An emitted value. `run` acts like a timestamp, which differs each time that the handler resumes. */
interface Line {
  readonly text: string;
  readonly run?: number;
}

type Shown = readonly OutputEvent<Line>[];

/** Returns the values that a reader shows after it has discarded the superseded ones, and adds all events to `log`. */
export async function readShown(topic: Topic<number>, id: string, log: string[]): Promise<Shown> {
  let shown: OutputEvent<Line>[] = [];
  const events = topic.output<Line>(id, {
    onSuperseded: ({ section }) => {
      log.push(`output: section ${section} is superseded`);
      shown = shown.filter((each) => each.section !== section);
    },
  });
  for await (const event of events) {
    const { section, step = 'the handler', attempt, value } = event;
    log.push(`output: section ${section}, attempt ${attempt} of ${step}: ${value.text}`);
    shown.push(event);
  }
  return shown;
}

/**
 * Describes the first difference, if there is one. `hasRepeats` says whether an interruption has restarted a function, and
 * `lastTexts` lists what the last emitting run has emitted.
 */
export function findDifference(
  script: Script,
  shown: Shown,
  hasRepeats: boolean,
  lastTexts: readonly string[],
): string | undefined {
  const unmatched = script.emissions.filter((each) => !isReplaced(script, each));
  const matched: Emission[] = [];
  for (const { value, step, attempt } of shown) {
    const index = unmatched.findIndex((each) => each.text === value.text && each.step === step);
    const [emission] = index < 0 ? [] : unmatched.splice(index, 1);
    if (emission === undefined) return `The output has an extra "${value.text}".`;
    if (value.text === COMMON_TEXT) continue;
    if (
      step !== undefined &&
      (hasRepeats ? attempt < emission.attempt : attempt !== emission.attempt)
    )
      return `"${value.text}" has attempt ${attempt} instead of ${emission.attempt}.`;
    const later = matched.find((each) => mustPrecede(script.emissions, emission, each));
    if (later !== undefined && !mayBeHeld(script, emission))
      return `The output has "${later.text}" before "${value.text}".`;
    matched.push(emission);
  }
  // Ordinary work takes another time on a resume, so the handler can end before a branch that it does not await.
  const isCutOff = (text: string): boolean =>
    script.activities.some(isOrdinary) &&
    lastTexts.filter((each) => each === text).length <=
      shown.filter(({ value }) => value.text === text).length;
  const lost = unmatched.find(({ step, branch, tick, text }) =>
    step === undefined
      ? branch === '' || (tick < script.lastTick && !isCutOff(text))
      : hasFinished(script, step, branch),
  );
  return lost && `The output lacks "${lost.text}".`;
}

/** Returns whether a step has certainly finished. The end of the handler cuts off the branches that it does not await. */
function hasFinished({ observations, lastTick }: Script, step: string, branch: string): boolean {
  const tick = observations.get(step)?.tick ?? Infinity;
  return tick < lastTick || (tick === lastTick && branch === '');
}

/** Returns whether a value is from a failed attempt of a step that a later attempt has finished. */
const isReplaced = (script: Script, { step, attempt, branch }: Emission): boolean =>
  step !== undefined &&
  hasFinished(script, step, branch) &&
  script.effects.has(attemptName(step, attempt + 1));

/** A resumed handler holds a new value back if ordinary work lets it overtake the stored values of another branch. */
const mayBeHeld = ({ program, activities }: Script, { step }: Emission): boolean =>
  step === undefined && isConcurrent(program.body) && activities.some(isOrdinary);

/** The values of one branch keep their order, except that a restarted function emits after its recorded inner steps. */
const mustPrecede = (all: readonly Emission[], a: Emission, b: Emission): boolean =>
  a.branch === b.branch &&
  (a.step === b.step || !isOuterStep(a.step ?? '')) &&
  all.indexOf(a) < all.indexOf(b);
