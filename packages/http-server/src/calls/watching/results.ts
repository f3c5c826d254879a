import type { Call, MaybeReply } from '../../call.ts';
import { storedText } from '../../json/job-text.ts';
import type { WaitTarget } from '../../outcome-waits.ts';
import { ErrorReply } from '../../reply.ts';
import type { Input } from '../../v1-api.ts';
import { jobReader } from './job-readers.ts';
import { type Reader, serveBatchPoll } from './long-polls.ts';

/** Returns the results of several jobs, as soon as one of the jobs has finished. */
export const getResults = (call: Call, input: Input<'getResults'>): MaybeReply =>
  serveBatchPoll(call, input, resultsReader(call, input.topic, input.body.ids));

function resultsReader(call: Call, topic: string, ids: readonly string[]): Reader {
  const jobs = ids.map((id) => ({ id, read: jobReader(call, topic, id, true) }));
  return () => {
    const completed: string[] = [];
    const unfinished: string[] = [];
    const targets: WaitTarget[] = [];
    for (const { id, read } of jobs) {
      const reading = read();
      if (reading instanceof ErrorReply) {
        if (reading.code === 'unknown-topic' || reading.code === 'no-retention') return reading;
      } else if (reading.peeked.state === 'completed') {
        const result = storedText('result', reading.peeked.completion?.result);
        completed.push(`{"id":${JSON.stringify(id)}${result}}`);
      } else if (!reading.isFinished) {
        unfinished.push(id);
        targets.push(...reading.targets);
      }
    }
    return {
      isFinished: unfinished.length < ids.length,
      targets,
      toJson: () =>
        `{"completed":[${completed.join(',')}],"unfinished":${JSON.stringify(unfinished)}}`,
    };
  };
}
