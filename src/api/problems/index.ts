/** The `Problem` type and the rule engine, which also runs in browsers. The rules are in `src/features`. */
export { createProblemCatalog, type ProblemCatalog, type ProblemTexts } from "./catalog.ts";
export type { RootProblem } from "./causes.ts";
export {
  type ComponentProblem,
  type ComponentProblemCode,
  componentProblemDefinitions,
} from "./component-definitions.ts";
export type { ProblemDefinition, ProblemText } from "./definition.ts";
export type { Problem, ProblemObject, Rule } from "./problem.ts";
export { coreSources, type CoreState, type LocalState, type ProblemSource, type StoreMember } from "./state.ts";
export { LastingFailure } from "./lasting-failure.ts";
