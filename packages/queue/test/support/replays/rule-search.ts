// Searches the recorded logs for one that fails when a former rule is disabled.
import { VERSIONS, type TitledLog, keepsOutcome, readLogs } from '../recordings.ts';
import { readScriptedLogs } from '../scripted-logs.ts';
import type { Rule } from './rule-sites.ts';
import type { SwitchedBuild } from './rule-switches.ts';

export class RuleSearch {
  /** The title of the log that catches each rule, by the name of the rule. */
  readonly catches: Map<string, string> = new Map();
  readonly #build: SwitchedBuild;
  readonly #rules: readonly Rule[];

  constructor(build: SwitchedBuild, rules: readonly Rule[]) {
    this.#build = build;
    this.#rules = rules.filter((rule) => build.included.has(rule));
  }

  /** Tries only the log that has caught each rule before. */
  async tryKnownLogs(known: Readonly<Record<string, string>>): Promise<void> {
    for (const version of VERSIONS) {
      const rules = this.#listUncaught(version).filter(({ name }) =>
        known[name]?.startsWith(`version ${version}:`),
      );
      for (const log of rules.length === 0 ? [] : readLogs(version))
        await this.#tryLog(
          log,
          rules.filter(({ name }) => known[name] === log.title),
        );
    }
  }

  /** Tries the short scripted logs, which catch most of the rules that are hard to reach. */
  async tryScriptedLogs(): Promise<void> {
    for (const log of readScriptedLogs()) await this.#tryLog(log, this.#listUncaught(log.version));
  }

  /** Tries the logs of a version for all rules that the version has and that no log has caught. */
  async tryVersion(version: number, sample: number): Promise<void> {
    if (this.#listUncaught(version).length === 0) return;
    for (const log of readLogs(version, sample))
      await this.#tryLog(log, this.#listUncaught(version));
  }

  #listUncaught(version: number): Rule[] {
    return this.#rules.filter(({ name, endsAt }) => version < endsAt && !this.catches.has(name));
  }

  async #tryLog(log: TitledLog, rules: readonly Rule[]): Promise<void> {
    if (rules.length === 0) return;
    const { switches } = this.#build;
    switches.disabled = undefined;
    switches.used.clear();
    if (!(await keepsOutcome(this.#build, log)))
      throw new Error(`The log "${log.title}" fails although no rule is disabled.`);
    // Disabling a rule cannot change a replay that has never used the rule.
    for (const { name } of rules.filter((rule) => switches.used.has(rule.name))) {
      switches.disabled = name;
      if (!(await keepsOutcome(this.#build, log).catch(() => false)))
        this.catches.set(name, log.title);
    }
  }
}
