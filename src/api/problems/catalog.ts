/** The problems that a program can report, as one value that a composition root passes to its consumers. */
import { getKey } from "#lib/base/index.ts";
import { groupByRootCause, type RootCauseProblem } from "./causes.ts";
import type { ProblemDefinition, ProblemText } from "./definition.ts";
import { runProblemRules, type ProblemScanOptions, type RuleSet } from "./find.ts";
import type { Problem } from "./problem.ts";
import type { CoreClusterState, LocalNodeState, ProblemSource } from "./state.ts";

/** Texts by problem code. */
export type ProblemTexts = Readonly<Record<string, ProblemText>>;

/** Code that only reads `sources` and passes the result to `find` can use the default type arguments. */
export interface ProblemCatalog<State extends CoreClusterState = CoreClusterState, Code extends string = string> {
  readonly definitions: Readonly<Record<Code, ProblemDefinition>>;
  /** Where to read each field of the state. */
  readonly sources: Readonly<Record<string, ProblemSource>>;
  /** Returns causes and consequences in one list, critical problems first. */
  find(state: State & LocalNodeState, observation: ProblemScanOptions): readonly Problem<Code>[];
  /** Like `find`, but yields after each rule, so that the caller can let other work run. */
  findInSteps(
    state: State & LocalNodeState,
    observation: ProblemScanOptions,
  ): Generator<void, readonly Problem<Code>[]>;
  /** Returns the problems that no other problem explains, each with its consequences. */
  groupByCause(problems: readonly Problem[]): readonly RootCauseProblem[];
  /** Returns what is wrong and how to fix it, in English unless `texts` holds a translation. */
  explain(problem: Explainable, texts?: ProblemTexts): ProblemText;
}

export function createProblemCatalog<State extends CoreClusterState, Code extends string>(
  parts: RuleSet<State, Code> & { readonly sources: Readonly<Record<keyof State, ProblemSource>> },
): ProblemCatalog<State, Code> {
  const { definitions, sources } = parts;
  return {
    definitions,
    sources,
    find(state, observation) {
      for (const steps = runProblemRules(parts, state, observation); ;) {
        const { done, value } = steps.next();
        if (done) return value;
      }
    },
    findInSteps: (state, observation) => runProblemRules(parts, state, observation),
    groupByCause: (problems) => groupByRootCause(problems, definitions),
    // The timeline can hold codes from another version of kubun.
    explain: (problem, texts = definitions) =>
      fillText(problem, texts[problem.code] ?? { what: problem.code, remedy: "" }),
  };
}

type Explainable = Pick<Problem, "code" | "object" | "parameters" | "remedy">;

/** Fills in the placeholders in `text`. A remedy set on the problem overrides the default remedy. */
function fillText({ object, parameters, remedy }: Explainable, text: ProblemText): ProblemText {
  const values = { ...object, ...parameters };
  return { what: fillTemplate(text.what, values), remedy: remedy ?? fillTemplate(text.remedy, values) };
}

export const fillTemplate = (template: string, values: Readonly<Record<string, unknown>>): string =>
  template.replace(/\{(\w+)\}/g, (whole, name: string) => String(getKey(values, name) ?? whole));
