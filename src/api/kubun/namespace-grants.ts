/**
 * Grants: Namespace labels that let a namespace reach beyond itself if their value is `true`. Only administrators may
 * change them (decision 0240).
 */
import type { KubeObject } from "../index.ts";

/** Followed by the name of a Compose network. The pods on that network have the same label. */
export const networkLabelPrefix = "network.compose.kubun.dev/";

/** Lets the namespace's pods reach the cloud's metadata service. */
export const cloudMetadataLabel = "kubun.dev/allow-cloud-metadata";

/** A copy of a namespace prepends its name to the labels of its networks. */
export const isGrantLabel = (key: string): boolean => key.includes(networkLabelPrefix) || key === cloudMetadataLabel;

export const hasGrant = (namespace: Pick<KubeObject, "metadata"> | undefined, label: string): boolean =>
  namespace?.metadata.labels?.[label] === "true";

/** Returns the command with which an administrator sets a namespace's label. */
export const formatLabelCommand = (namespace: string, label: string, value = "true"): string =>
  `agent label namespace ${namespace} ${label}=${value} --overwrite`;
