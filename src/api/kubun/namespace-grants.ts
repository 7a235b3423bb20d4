/**
 * Grants: Namespace labels that let a namespace reach beyond itself if their value is `true`. Only administrators may
 * change them (docs/internals/security.md#namespace-grants).
 */
import type { ObjectMeta } from "../types/meta.v1.ts";
import type { RoleBinding } from "../types/rbac.v1.ts";

/** Followed by the name of a Compose network. The pods on that network have the same label. */
export const networkLabelPrefix = "network.compose.kubun.dev/";

/** Lets the namespace's pods reach the cloud's metadata service. */
export const cloudMetadataLabel = "kubun.dev/allow-cloud-metadata";

/** Marks a namespace that kubun created for an administrator, and to which `agent user add` has never added an editor. */
export const administratorsOnlyLabel = "kubun.dev/administrators-only";

/** A copy of a namespace prepends its name to the labels of its networks. */
export const isGrantLabel = (key: string): boolean =>
  key.includes(networkLabelPrefix) || key === cloudMetadataLabel || key === administratorsOnlyLabel;

export const hasGrant = (namespace: { readonly metadata: ObjectMeta } | undefined, label: string): boolean =>
  namespace?.metadata.labels?.[label] === "true";

/**
 * Reports whether a namespace is `baseline` only by default, and not to confine a tenant. It may then use the nodes'
 * loopback addresses, and `agent compose up` lifts its level if the files need that.
 */
export const isAdministratorsOnly = (
  labels: Readonly<Record<string, string>> | undefined,
  bindings: readonly Pick<RoleBinding, "roleRef">[],
): boolean =>
  labels?.[administratorsOnlyLabel] === "true" &&
  labels[podSecurityEnforceLabel] === "baseline" &&
  !bindings.some(mayGrantWrites);

/**
 * Reports whether a tenant may have left pods or releases in a namespace. Without Pod Security, a former tenant could
 * have taken over the nodes anyway.
 */
export const mayHaveHadTenant = (
  labels: Readonly<Record<string, string>> | undefined,
  bindings: readonly Pick<RoleBinding, "roleRef">[],
): boolean =>
  bindings.some(mayGrantWrites) ||
  ((labels?.[podSecurityEnforceLabel] ?? "privileged") !== "privileged" && !isAdministratorsOnly(labels, bindings));

/** Any role other than `view` counts. */
export const mayGrantWrites = ({ roleRef }: Pick<RoleBinding, "roleRef">): boolean =>
  roleRef.kind !== "ClusterRole" || roleRef.name !== "view";

export const podSecurityEnforceLabel = "pod-security.kubernetes.io/enforce";

/** On a Namespace: the share of `--store-quota` that its objects may take, such as `25%` or `100Mi`. */
export const storeQuotaAnnotation = "kubun.dev/store-quota";

/** On a Namespace: the size that its images may take in the registry. */
export const imageQuotaAnnotation = "kubun.dev/image-quota";

/** Returns the command with which an administrator sets a namespace's label. */
export const formatLabelCommand = (namespace: string, label: string, value = "true"): string =>
  `agent label namespace ${namespace} ${label}=${value} --overwrite`;
