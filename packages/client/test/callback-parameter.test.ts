import { runInThisContext } from 'node:vm';
import { expect, it } from '@jest/globals';
import { takesCallback } from '../src/handlers/callback-parameter.ts';

const isRecognized = (source: string): boolean =>
  takesCallback(runInThisContext(`(${source})`) as () => void);

it.each([
  '(job, done) => done()',
  'function convert(job, cb) { work(job, cb); }',
  'async (job,callback)=>{await work({callback})}',
  '(\n  job, // The job (and its data).\n  /* Bull, mostly */ done,\n) => done()',
  '({ body: { size = Math.max(1, 2), unit = "),", tags: [a, b] } }, done) => done()',
  '{ "send (welcome), now"(job, done) { done(); } }["send (welcome), now"]',
  '(job, done, retries = 3) => work(job ? done : undefined)',
  '(job, done) => get("http://localhost", done)',
  '(job, done) => get(`http://${job.id}/*`, done, "*/")',
  String.raw`(job, done) => get(job.id.replace(/'|\/\//g, ''), done, '')`,
  '(job, done) => work(job.size / 2, done, 1 / 3)',
  '(job, done) => `${done()}`',
])('%s takes a callback', (source) => {
  expect(isRecognized(source)).toBe(true);
});

it.each([
  '(job, done) => work(job)',
  '(job, done) => { /* done() */ log("done", `done ${job.id}`); // done\n}',
  '(job, done) => ({ done: job.done, undone: job?.done, doneAt: 1 })',
  '(job, deps) => deps.done()',
  '({ body, done }, token) => done(token)',
  '(job, { done }) => done()',
  '(job, done = log) => done()',
  '(event, done, callback) => done(callback)',
  '((job, done) => done()).bind(null)',
  '(e,t)=>t()',
])('%s takes no callback', (source) => {
  expect(isRecognized(source)).toBe(false);
});
