import { Command } from 'commander';
import { BACKUP_FLAGS, runBackup } from './backup.ts';
import { AGENTS_FLAGS, runAgents } from './compare/agents.ts';
import { BATCHES_FLAGS, runBatches } from './compare/batches.ts';
import { COMPARE_FLAGS, runCompare } from './compare/compare.ts';
import { PYTHON_ROWS_FLAGS, runPythonRows } from './compare/python-rows.ts';
import { PYTHON_FLAGS, runPython } from './compare/python.ts';
import { runSteps, STEPS_FLAGS } from './compare/steps.ts';
import { DATA_CHECK_FLAGS, runDataCheck } from './data-check.ts';
import { FAN_OUT_FLAGS, runFanOut } from './fan-out/fan-out.ts';
import { NEIGHBORS_FLAGS, runNeighbors } from './fan-out/neighbors.ts';
import { FEATURES_FLAGS, runFeatures } from './features/features.ts';
import { addFlags, type Flags, type OptionsOf } from './flags.ts';
import { FLEET_FLAGS, runFleet } from './fleet/fleet.ts';
import { HEAP_FLAGS, runHeap } from './heap.ts';
import { IMPORT_FLAGS, runImports } from './import-start.ts';
import { KEYS_FLAGS, runKeys } from './keys.ts';
import { MEMORY_FLAGS, runMemory } from './memory.ts';
import { OUTPUT_FLAGS, runOutput } from './output/output.ts';
import { QUOTA_FLAGS, runQuota } from './quota/quota.ts';
import { REPORT_FLAGS, runReport } from './report.ts';
import { type Run, RUN_FLAGS, runAndExit, type RunOptions } from './run.ts';
import { runScale, SCALE_FLAGS } from './scale/scale.ts';
import { runTorture, TORTURE_FLAGS } from './torture/torture.ts';
import { runYear, YEAR_FLAGS } from './year/year.ts';

export function createProgram(): Command {
  const program = new Command('bench')
    .helpOption('-h, --help', 'Show help')
    .helpCommand('help [command]', 'Show help for a command')
    .description('Run RRMQ benchmarks and fault tests on this machine');
  const add = <F extends Flags>(
    name: string,
    help: string,
    flags: F,
    work: (run: Run, options: OptionsOf<F>) => Promise<void>,
  ) => {
    const command = program.command(name).description(help);
    addFlags(command, { ...flags, ...RUN_FLAGS });
    command.action((options: OptionsOf<F> & RunOptions) =>
      runAndExit(name, options, (run) => work(run, options)),
    );
  };
  add('report', 'Measure every figure on the performance page', REPORT_FLAGS, runReport);
  add('compare', 'Compare RRMQ with BullMQ and NATS', COMPARE_FLAGS, runCompare);
  add('fleet', 'Compare how RRMQ and BullMQ spread jobs across workers', FLEET_FLAGS, runFleet);
  add('steps', 'Compare durable steps with DBOS', STEPS_FLAGS, runSteps);
  add('agents', 'Compare a durable Pydantic AI agent with DBOS', AGENTS_FLAGS, runAgents);
  add('fan-out', 'Compare a wide fan-out with BullMQ and Celery', FAN_OUT_FLAGS, runFanOut);
  add(
    'neighbors',
    'Measure small jobs while a wide fan-out is canceled, redriven or cleaned up',
    NEIGHBORS_FLAGS,
    runNeighbors,
  );
  add('batches', 'Compare batch handlers with single jobs and BullMQ', BATCHES_FLAGS, runBatches);
  add('python', 'Compare the Python SDK with Celery', PYTHON_FLAGS, runPython);
  add('python-rows', 'Compare batches in Python with Celery', PYTHON_ROWS_FLAGS, runPythonRows);
  add('features', 'Compare single features with similar work', FEATURES_FLAGS, runFeatures);
  add('quota', "Measure how topics use a provider's shared quota", QUOTA_FLAGS, runQuota);
  add('import', 'Compare the import time of the SDK with BullMQ', IMPORT_FLAGS, runImports);
  add('keys', 'Measure the CPU cost of keys in a backlog', KEYS_FLAGS, runKeys);
  add('heap', 'Look for leaks while keys, topics and connections change', HEAP_FLAGS, runHeap);
  add('memory', 'Compare the peak memory and CPU time of memory budgets', MEMORY_FLAGS, runMemory);
  add(
    'output',
    'Measure the delay of job output and the memory cost of stalled readers',
    OUTPUT_FLAGS,
    runOutput,
  );
  add(
    'scale',
    'Measure real jobs beside millions of retained and waiting jobs',
    SCALE_FLAGS,
    runScale,
  );
  add(
    'data-check',
    'Measure real jobs while every node checks its data',
    DATA_CHECK_FLAGS,
    runDataCheck,
  );
  add(
    'backup',
    'Measure memory and publish latency during automatic backups',
    BACKUP_FLAGS,
    runBackup,
  );
  add(
    'torture',
    'Inject faults under load and account for every message',
    TORTURE_FLAGS,
    runTorture,
  );
  add('year', 'Run a small server through a simulated year with incidents', YEAR_FLAGS, runYear);
  return program;
}
