export { configurationRules, staticNameSuffix } from "./configuration-rules.ts";
export { policyEnvironmentOf, namespaceType, admissionRequestType } from "./environment.ts";
export {
  runToCompletion,
  compileExpression,
  type CompiledExpression,
  ExpressionError,
  type Coroutine,
  evaluateExpression,
} from "./expression.ts";
export { compileMatchConditions, conditionsMatch, type MatchConditions } from "./match-conditions.ts";
export { type CompiledValidatingPolicy, compileValidatingPolicy, evaluateValidatingPolicy } from "./validating.ts";
export { type CompiledMutatingPolicy, compileMutatingPolicy, applyMutations } from "./mutating.ts";
export { type KindWithSchemaType, typeCheckWarnings } from "./type-warnings.ts";
export { objectToCelValue } from "./object-value.ts";
