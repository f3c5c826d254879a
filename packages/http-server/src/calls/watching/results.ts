import { RESULT_BYTES_MAX } from '@rrmq/contract';
import { type JsonParts, joinItems, resultParts } from '../../json/result-parts.ts';
import type { WaitTarget } from '../../node/outcome-waits.ts';
import { ErrorReply } from '../../replies/reply.ts';
import type { Call, MaybeReply } from '../../request/call.ts';
import type { Input } from '../../request/handler-types.ts';
import { type Reader, serveBatchPoll } from '../../request/long-polls.ts';
import { jobReader } from './job-readers.ts';

/** After this many bytes of results above `RESULT_BYTES_MAX`, a response leaves the other jobs to the next request. */
const LARGE_BYTES_MAX = 4_194_304;

/** Returns the results of several jobs, as soon as one of the jobs has finished. */
export const getResults = (call: Call, input: Input<'getResults'>): MaybeReply =>
  serveBatchPoll(call, input, resultsReader(call, input.topic, input.body.ids));

function resultsReader(call: Call, topic: string, ids: readonly string[]): Reader {
  const jobs = ids.map((id) => ({ id, read: jobReader(call, topic, id, true) }));
  return () => {
    const completed: JsonParts[] = [];
    const unfinished: string[] = [];
    const targets: WaitTarget[] = [];
    let largeBytes = 0;
    for (const { id, read } of jobs) {
      if (largeBytes >= LARGE_BYTES_MAX) {
        unfinished.push(id);
        continue;
      }
      const reading = read();
      if (reading instanceof ErrorReply) {
        if (reading.code === 'unknown-topic' || reading.code === 'no-retention') return reading;
      } else if (reading.peeked.state === 'completed') {
        const { result } = reading.peeked.completion ?? {};
        if (result !== undefined && result.length > RESULT_BYTES_MAX) largeBytes += result.length;
        completed.push([`{"id":${JSON.stringify(id)}`, ...resultParts(result), '}']);
      } else if (!reading.isFinished) {
        unfinished.push(id);
        targets.push(...reading.targets);
      }
    }
    return {
      isFinished: unfinished.length < ids.length,
      targets,
      toJson: () =>
        joinItems('{"completed":[', completed, `],"unfinished":${JSON.stringify(unfinished)}}`),
    };
  };
}
