export { CredentialRegistry } from "./credential-registry.ts";
export { followPrefix } from "./follow-prefix.ts";
export {
  appliesTo,
  type Binding,
  boundRoleOf,
  createGrant,
  grantOf,
  isGrantTo,
  isPublicBinding,
  isRevokedGrant,
  labelPrefix,
  listBindings,
  removeGrant,
  removeRevokedGrants,
} from "./grants.ts";
export { type CredentialRecord, descendantsOf, expiringRecords, statusOf, type Validity } from "./records.ts";
