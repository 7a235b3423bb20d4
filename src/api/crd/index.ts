export { conversionReview, convertedObjects } from "./conversion-review.ts";
export { isBeingDeleted, crdResourcesOf, servedVersionsOf } from "./resources.ts";
export { tryWithSmallBudget } from "./object/validation-budget.ts";
export { crdValidationRules } from "./definition/definition-rules.ts";
export type { ConvertObjects } from "./versions.ts";
export { configurationKind, ConfigurationFileError, type ConfigurationKind } from "./configuration-kind.ts";
