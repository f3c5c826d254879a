import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { hasCode } from '../api.ts';
import { saveFile } from '../components/download.tsx';
import { Name } from '../components/name.tsx';
import { Problem } from '../components/notices.tsx';
import { Time } from '../components/time.tsx';
import type { Loaded } from '../messages/use-message.ts';
import { type Part, TRUNCATED, type Transcript } from './transcript.ts';
import { useOutput } from './use-output.ts';

/** A page has about 1,000 rows. A browser would need many seconds to lay out 8 MiB of text. */
const PAGE_BLOCKS = 50;

/** Scroll positions are fractional, so a position this close to the end counts as the end. */
const END_SLACK_PX = 8;

/** Shows the output of a job, if it has any. */
export function OutputView(loaded: Loaded) {
  const { id, output } = loaded.message;
  const { transcript, status, error } = useOutput(loaded);
  if (transcript.blockCount === 0 && output === undefined) return null;
  return (
    <section class="card" aria-labelledby="output">
      <div class="heading">
        <h2 id="output">Output</h2>
        {status !== 'ended' && (
          <span class={`pill ${status === 'live' ? 'running' : 'warn'}`}>{status}</span>
        )}
        {transcript.isTruncated && <span class="pill warn">truncated</span>}
        <div class="actions">
          <button onClick={() => saveFile(`output-${id}.txt`, [transcript.toText()])}>
            Save output
          </button>
        </div>
      </div>
      {hasCode(error, 'unknown-message') ? (
        <p class="banner warn">
          The job was removed while this page was disconnected, so the output may be incomplete.
        </p>
      ) : (
        <Problem error={error} />
      )}
      <Pages transcript={transcript} />
    </section>
  );
}

/** Shows one page of the output. It follows the end until the user scrolls up or turns the page. */
function Pages({ transcript }: { transcript: Transcript }) {
  const box = useRef<HTMLDivElement>(null);
  const [heldStart, hold] = useState<number | undefined>(undefined);
  const lastStart = Math.max(0, transcript.blockCount - PAGE_BLOCKS);
  const start = Math.min(heldStart ?? lastStart, lastStart);
  const turnedTo = useRef<'top' | 'bottom' | undefined>(undefined);
  useLayoutEffect(() => {
    const edge = heldStart === undefined ? 'bottom' : turnedTo.current;
    turnedTo.current = undefined;
    if (edge) box.current?.scrollTo(0, edge === 'top' ? 0 : box.current.scrollHeight);
  });
  const onScroll = ({ scrollHeight, scrollTop, clientHeight }: HTMLElement): void => {
    const isAtEnd = start === lastStart && scrollHeight - scrollTop - clientHeight < END_SLACK_PX;
    hold(isAtEnd ? undefined : start);
  };
  const turn = (to: number, edge: 'top' | 'bottom') => () => {
    turnedTo.current = edge;
    hold(Math.max(0, Math.min(to, lastStart)));
  };
  return (
    <>
      <div
        ref={box}
        class="job-output"
        role="group"
        aria-label="Output text"
        tabIndex={0}
        onScroll={(event) => onScroll(event.currentTarget)}
      >
        {transcript.slice(start, start + PAGE_BLOCKS).map((part) => (
          <Section key={part.key} part={part} superseded={transcript.superseded} />
        ))}
      </div>
      {lastStart > 0 && (
        <div class="heading">
          <span class="muted">
            Page {Math.ceil(start / PAGE_BLOCKS) + 1} of {Math.ceil(lastStart / PAGE_BLOCKS) + 1}
          </span>
          <div class="actions">
            <button disabled={start === 0} onClick={turn(0, 'top')}>
              Start
            </button>
            <button disabled={start === 0} onClick={turn(start - PAGE_BLOCKS, 'bottom')}>
              Earlier
            </button>
            <button disabled={start === lastStart} onClick={turn(start + PAGE_BLOCKS, 'top')}>
              Later
            </button>
            <button disabled={heldStart === undefined} onClick={() => hold(undefined)}>
              End
            </button>
          </div>
        </div>
      )}
    </>
  );
}

function Section({
  part: { source, blocks },
  superseded,
}: {
  part: Part;
  superseded: ReadonlySet<number>;
}) {
  if (source === undefined) return <p class="banner warn">{TRUNCATED}</p>;
  const { step, attempt, section, at } = source;
  const isSuperseded = superseded.has(section);
  return (
    <div class={isSuperseded ? 'superseded' : undefined}>
      <p class="source">
        <b>{step === undefined ? 'Handler' : <Name text={step} />}</b>
        <span>attempt {attempt}</span>
        {isSuperseded && <span class="pill warn">superseded</span>}
        <Time at={at} />
      </p>
      <pre>{blocks}</pre>
    </div>
  );
}
