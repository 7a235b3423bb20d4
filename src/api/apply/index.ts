export { applyConfiguration, checkApplyConfiguration, decodeMergedObject } from "./apply-configuration.ts";
export { type ParsedApplyConfiguration, parseApplyConfiguration } from "./read-configuration.ts";
export { hasChangedField } from "./changed-fields.ts";
export type { FieldSet } from "./field-set.ts";
export { mergeConfiguration } from "./merge.ts";
export {
  managedFieldsOf,
  managedFieldsText,
  ownersBeforeUpdate,
  parseFieldOwners,
  type ManagerIdentity,
} from "./owners.ts";
export { type VersionConversion, runWithConversions } from "./conversion.ts";
export { ownersAfterUpdate } from "./ownership.ts";
export { applyWithoutOwner } from "./apply-without-owner.ts";
export { type ApplyVersions, applyVersionOf } from "./version.ts";
