export { estimateCost, type SizeEstimator } from "./cost/estimate.ts";
export { deviceCelEnvironment, estimateDeviceFieldSize, deviceCelValue } from "./devices.ts";
export type { CelEnvironment, StructDeclaration } from "./environment.ts";
export { EvaluationError, type CelIssue, OutOfBudgetError } from "./errors.ts";
export type { CelVariables } from "./evaluator.ts";
export { fromJson, toJson } from "./json.ts";
export { type AuthorizationResult, type AuthorizationQuery, Authorizer, ResourceCheck } from "./library/authorizer.ts";
export { kubernetesFunctions, mutationFunctions } from "./library/index.ts";
export { applyConfigurationType, checkStructNames, jsonPatchType, patchStruct } from "./library/patches.ts";
export { isKeyword, unescapeName } from "./names.ts";
export {
  SharedCostBudget,
  type CelCompileResult,
  compileCel,
  evaluateCel,
  expressionCostMax,
  type CelProgram,
} from "./program.ts";
export { celTypeOf } from "./schema-type.ts";
export * from "./types.ts";
export { regexCompileCost, PatternError, Regex } from "./regex.ts";
export { CostBudget, Optional, StructValue, type CelValue } from "./values.ts";
