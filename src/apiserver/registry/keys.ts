/** Store keys. They are binary strings, with one code unit per UTF-8 byte. */
import type { KubeObject, ResourceDefinition, ResourceName } from "#api/index.ts";
import type { DeepReadonly } from "#lib/base/index.ts";

export const registryPrefix = "/registry/";

export interface ObjectKey {
  readonly namespace: string;
  readonly name: string;
}

/**
 * Returns a prefix such as `/registry/pods/` or `/registry/apps/deployments/`. Several versions of a resource have the
 * same prefix.
 */
export function resourcePrefix(of: ResourceDefinition): string {
  let prefix = prefixes.get(of);
  if (prefix === undefined) {
    const { group, plural } = of.storedAs ?? of;
    prefixes.set(of, (prefix = `${registryPrefix}${group === "" ? "" : `${group}/`}${plural}/`));
  }
  return prefix;
}

const prefixes = new WeakMap<ResourceDefinition, string>();

export function namespacePrefix(prefix: string, namespace: string): string {
  return namespace === "" ? prefix : `${prefix}${binaryString(namespace)}/`;
}

export function objectKey(prefix: string, of: ObjectKey): string {
  return `${namespacePrefix(prefix, of.namespace)}${binaryString(of.name)}`;
}

export function storageKeyOf(definition: ResourceDefinition, { metadata }: DeepReadonly<KubeObject>): string {
  const { namespace = "", name = "" } = metadata;
  return objectKey(resourcePrefix(definition), { namespace, name });
}

export function resourceName({ group, plural }: ResourceDefinition): ResourceName {
  return { group, resource: plural };
}

/** Returns the end of the half-open interval of all keys that begin with `prefix` (which never ends in 0xff). */
export function prefixEnd(prefix: string): string {
  const last = prefix.length - 1;
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

/**
 * Claims are keys that reserve a unique value, such as an IP. They are written in the same transaction as their holder.
 */
export const allocationKeyPrefix = `${registryPrefix}kubun.dev/claims/`;

export const nodePortAllocationPrefix = `${allocationKeyPrefix}nodeports/`;

/** Returns the key of the claim that holds the public keys with which a kubelet may authenticate as `node`. */
export const kubeletKeysStoreKey = (node: string): string => `${allocationKeyPrefix}kubeletkeys/${binaryString(node)}`;

/** See `lifecycle/retained-taints.ts`. */
export const retainedTaintsStoreKey = (node: string): string =>
  `${allocationKeyPrefix}retained-taints/${binaryString(node)}`;

/** A node port has one claim for all protocols: one Service may use it for several. */
export function nodePortAllocationKey(port: number): string {
  return `${nodePortAllocationPrefix}${port}`;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function binaryString(text: string): string {
  let isAscii = true;
  for (let index = 0; index < text.length && isAscii; index++) isAscii = text.charCodeAt(index) < 0x80;
  return isAscii ? text : String.fromCharCode(...encoder.encode(text));
}

export function decodeBinaryString(binary: string): string {
  let isAscii = true;
  for (let index = 0; index < binary.length && isAscii; index++) isAscii = binary.charCodeAt(index) < 0x80;
  return isAscii ? binary : decoder.decode(Uint8Array.from(binary, (unit) => unit.charCodeAt(0)));
}
