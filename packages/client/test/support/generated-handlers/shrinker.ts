import type { Block, Durable, Program, Statement } from './program.ts';

/** Returns the programs that are one simplification smaller. No simplification takes a program out of the contract. */
export const simplify = (program: Program): Program[] =>
  simplifyBlock(program.body).map((body) => ({ ...program, body }));

const simplifyBlock = (block: Block): Block[] =>
  block.flatMap((statement, index) =>
    [[], ...simplifyStatement(statement)].map((replacement) =>
      block.toSpliced(index, 1, ...replacement),
    ),
  );

function simplifyDurable(statement: Durable): Durable[] {
  if (statement.kind === 'sleep') return [];
  const sleep = { kind: 'sleep', name: `sleep-${statement.name}` } as const;
  if (statement.kind !== 'step') return [sleep];
  const { maxFailures, failures, body } = statement;
  return [
    sleep,
    ...(maxFailures === undefined
      ? []
      : [
          {
            ...statement,
            maxFailures: undefined,
            failures: failures === maxFailures ? 1 : 0,
            pace: 'slow',
          } as const,
        ]),
    ...simplifyBlock(body).map((simpler) => ({ ...statement, body: simpler })),
  ];
}

/** Returns the blocks that could replace a statement. */
function simplifyStatement(statement: Statement): Block[] {
  const vary = (field: string, block: Block): Block[] =>
    simplifyBlock(block).map((simpler) => [{ ...statement, [field]: simpler }]);
  switch (statement.kind) {
    case 'io':
    case 'progress': {
      const { next } = statement;
      return next === undefined
        ? []
        : [[next], ...simplifyDurable(next).map((each) => [{ ...statement, next: each }])];
    }
    case 'parallel': {
      const { branches, ifFirst, otherwise } = statement;
      const withBranches = (others: readonly Block[]): Block => [
        { ...statement, branches: others },
      ];
      return [
        ...branches,
        ...(branches.length > 2
          ? branches.map((_, index) => withBranches(branches.toSpliced(index, 1)))
          : []),
        ...(statement.limit === undefined ? [] : [[{ ...statement, limit: undefined }]]),
        ...branches.flatMap((branch, index) =>
          simplifyBlock(branch).map((simpler) => withBranches(branches.with(index, simpler))),
        ),
        ...vary('ifFirst', ifFirst),
        ...vary('otherwise', otherwise),
      ];
    }
    case 'timeout':
      return [
        statement.body,
        ...vary('body', statement.body),
        ...simplifyDurable(statement.ifLate).map((ifLate) => [{ ...statement, ifLate }]),
      ];
    case 'helper':
      return [
        statement.body,
        statement.helper,
        ...vary('body', statement.body),
        ...vary('helper', statement.helper),
      ];
    case 'queue': {
      const { arrivals, body } = statement;
      const shorter = arrivals.map((_, index) => [
        { ...statement, arrivals: arrivals.toSpliced(index, 1) },
      ]);
      return [body, ...vary('body', body), ...(arrivals.length > 1 ? shorter : [])];
    }
    case 'limited':
    case 'loop':
      return [statement.body, ...vary('body', statement.body)];
    case 'try':
      return [
        statement.body,
        ...vary('body', statement.body),
        ...vary('onError', statement.onError ?? []),
        ...vary('cleanup', statement.cleanup),
      ];
    default:
      return [
        ...(statement.kind === 'step' && statement.body.length > 0 ? [statement.body] : []),
        ...simplifyDurable(statement).map((each) => [each]),
      ];
  }
}
