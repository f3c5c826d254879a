import type { Block, Program, Statement, Step } from './program.ts';

/** Returns a program as the code of a handler. */
export function printProgram(program: Program): string {
  const { body, emitChance, isStamped, holdsResource, listens } = program;
  const values = isStamped ? 'stamped values' : 'values';
  return `async (job) => ${braces([
    emitChance > 0 ? `// Emits ${values} with a probability of ${emitChance}.` : '',
    holdsResource ? 'using resource = acquire(job.signal);' : '',
    listens ? "job.waitForSignal('stop').then(note);" : '',
    ...body.map(printStatement),
  ])}`;
}

const indent = (text: string): string => text.replaceAll(/^/gm, '  ');

function braces(lines: readonly string[]): string {
  const text = lines.filter((line) => line !== '').join('\n');
  return text === '' ? '{}' : `{\n${indent(text)}\n}`;
}

const printBlock = (block: Block, last = ''): string =>
  braces([...block.map(printStatement), last]);

const printHelper = (block: Block): string => `(async () => ${printBlock(block)})()`;

function printStep({ name, maxFailures, failures, pace, sharedLimiter, body }: Step): string {
  const share = (place: string, call: string): string =>
    sharedLimiter === place ? `sharedLimit(() => ${call})` : call;
  const work = share('inside', `${pace}Work(${failures === 0 ? '' : `{ failures: ${failures} }`})`);
  const run =
    body.length === 0 ? `() => ${work}` : `async () => ${printBlock(body, `await ${work};`)}`;
  const policy = maxFailures === undefined ? '' : `, { maxFailures: ${maxFailures} }`;
  return `await ${share('around', `job.step('${name}', ${run}${policy})`)};`;
}

function printParallel(statement: Extract<Statement, { kind: 'parallel' }>): string {
  const { name, combinator, records, branches, limit, joins, ifFirst, otherwise } = statement;
  const list = `[\n${branches.map((branch) => `${indent(printHelper(branch))},\n`).join('')}]`;
  const combined = records
    ? `await job.race(/* ${records} */ '${name}', ${name})`
    : `await Promise.${combinator}(${name})`;
  return [
    ...(limit === undefined ? [] : [`const limit = pLimit(${limit});`]),
    `const ${name} = ${list};`,
    joins ? `${combined}.finally(() => Promise.allSettled(${name}));` : `${combined};`,
    ...(ifFirst.length + otherwise.length === 0
      ? []
      : [`if (firstBranchWon) ${printBlock(ifFirst)} else ${printBlock(otherwise)}`]),
  ].join('\n');
}

function printStatement(statement: Statement): string {
  switch (statement.kind) {
    case 'step':
      return printStep(statement);
    case 'child':
      return `await job.call('${statement.name}', children, { fails: ${statement.fails} });`;
    case 'sleep':
      return `await job.sleep('${statement.name}', ms);`;
    case 'signal': {
      const { name, arrival } = statement;
      const options = arrival === 'timely' || arrival === 'too-late' ? ', { timeoutMs }' : '';
      return `await job.waitForSignal('${name}'${options}); // ${arrival}`;
    }
    case 'io':
    case 'progress': {
      const work = `await ${statement.kind === 'io' ? 'io' : 'job.progress'}('${statement.name}');`;
      return statement.next === undefined ? work : `${work}\n${printStatement(statement.next)}`;
    }
    case 'parallel':
      return printParallel(statement);
    case 'timeout': {
      const race = `await Promise.race([timer('${statement.name}'), ${printHelper(statement.body)}]);`;
      return `${race}\nif (timerWon) ${printBlock([statement.ifLate])}`;
    }
    case 'helper':
      return [
        `const ${statement.name} = ${printHelper(statement.helper)};`,
        ...statement.body.map(printStatement),
        `await ${statement.name};`,
      ].join('\n');
    case 'queue':
      return `for await (const each of job.signals('${statement.name}')) ${printBlock(statement.body)} // ${statement.arrivals.join(', ')}`;
    case 'change':
      return [
        `if (isDeployed) ${printBlock(statement.after)} else ${printBlock(statement.before)}`,
        ...(statement.next === undefined ? [] : [printStatement(statement.next)]),
      ].join('\n');
    case 'limited':
      return `await limit(async () => ${printBlock(statement.body)});`;
    case 'loop':
      return `for (let i = 0; i < ${statement.times}; i++) ${printBlock(statement.body)}`;
    case 'try': {
      const { body, onError, rethrows, cleanup } = statement;
      const caught =
        onError && ` catch (error) ${printBlock(onError, rethrows ? 'throw error;' : '')}`;
      const hasFinally = onError === undefined || cleanup.length > 0;
      return `try ${printBlock(body)}${caught ?? ''}${hasFinally ? ` finally ${printBlock(cleanup)}` : ''}`;
    }
  }
}
