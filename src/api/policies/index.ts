export { configurationRules, staticNameSuffix } from "./configuration-rules.ts";
export { environmentOf, namespaceType, requestType } from "./environment.ts";
export {
  runToCompletion,
  compileExpression,
  type Expression,
  ExpressionError,
  type Paused,
  run,
} from "./expression.ts";
export { compileMatchConditions, conditionsMatch, type MatchConditions } from "./match-conditions.ts";
export { type CompiledValidatingPolicy, compileValidatingPolicy, evaluateValidatingPolicy } from "./validating.ts";
export { type CompiledMutatingPolicy, compileMutatingPolicy, mutate } from "./mutating.ts";
export { type KindType, typeWarnings } from "./type-warnings.ts";
export { objectValue } from "./object-value.ts";
