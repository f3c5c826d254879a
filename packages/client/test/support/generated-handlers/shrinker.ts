import type { Block, Durable, Program, Statement } from './program.ts';
import type { Scenario } from './scenario.ts';

/** Returns the scenarios that are one simplification smaller. No simplification takes a program out of the contract. */
export function simplify(scenario: Scenario): Scenario[] {
  const { programs, faults, workers } = scenario;
  const half = Math.floor(programs.length / 2);
  const changes: Partial<Scenario>[] = [
    ...(programs.length > 3 ? [programs.slice(0, half), programs.slice(half)] : []).map((each) => ({
      programs: each,
    })),
    ...programs.map((_, index) => ({ programs: programs.toSpliced(index, 1) })),
    ...faults.map((_, index) => ({ faults: faults.toSpliced(index, 1) })),
    ...(workers > 1 ? [{ workers: 1 }] : []),
    ...(scenario.isSlow ? [{ isSlow: false }] : []),
    ...(scenario.redrive === undefined ? [] : [{ redrive: undefined }]),
    ...programs.flatMap((program, index) =>
      simplifyProgram(program).map((each) => ({ programs: programs.with(index, each) })),
    ),
  ];
  return changes.map((each) => ({ ...scenario, ...each })).filter((each) => each.programs.length);
}

const simplifyProgram = (program: Program): Program[] => [
  ...(program.emitChance > 0 ? [{ ...program, emitChance: 0 }] : []),
  ...(program.holdsResource ? [{ ...program, holdsResource: false }] : []),
  ...(program.listens ? [{ ...program, listens: false }] : []),
  ...simplifyBlock(program.body).map((body) => ({ ...program, body })),
];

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
    ...(statement.sharedLimiter === undefined ? [] : [{ ...statement, sharedLimiter: undefined }]),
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
    case 'change':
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
