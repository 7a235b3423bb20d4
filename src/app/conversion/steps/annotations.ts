/** Annotations, labels, finalizers and taints, in any object and in the templates inside it. */
import type { KubeObject } from "#api/index.ts";
import { isJsonObject, type JsonObject } from "#lib/base/index.ts";
import { editJson, objectsAt, renameFields, renameKey, type Renames } from "../rename.ts";

const names: ReadonlyMap<string, string> = new Map([
  ["compose.kubun.dev/awaits", "compose.kubun.dev/wait-for"],
  ["kubun.dev/also-serves", "kubun.dev/class-aliases"],
  ["kubun.dev/auth-for", "kubun.dev/allow-auth-from"],
  ["kubun.dev/automatic", "kubun.dev/auto-created"],
  ["kubun.dev/awaited", "kubun.dev/awaiting-reconnect"],
  ["kubun.dev/image-id", "kubun.dev/image-ids"],
  ["kubun.dev/machines", "kubun.dev/machine-cleanup"],
  ["kubun.dev/on-loopback", "kubun.dev/publish-on-loopback"],
  ["kubun.dev/proxy-protocol-from", "kubun.dev/proxy-protocol-trusted-cidrs"],
  ["kubun.dev/ready-first", "kubun.dev/prefer-ready-endpoints"],
  ["kubun.dev/segments", "kubun.dev/network-segments"],
  ["kubun.dev/shared-folders", "kubun.dev/shared-directories"],
  ["kubun.dev/trial", "kubun.dev/canary-analysis"],
  ["kubun.dev/unneeded", "kubun.dev/scale-down-candidate"],
  ["kubun.dev/yields-to", "kubun.dev/yield-ports-to"],
  ["local.kubun.dev/folder", "local.kubun.dev/directory"],
  ["local.kubun.dev/moving", "local.kubun.dev/active-move"],
  ["local.kubun.dev/used", "local.kubun.dev/first-used-at"],
]);

/** The annotations whose value is JSON. */
const contents: readonly (readonly [prefix: string, renames: Renames])[] = [
  ["container.kubun.dev/", { restartsMax: "maxRestarts", "healthcheck.ofImage": "fromImage" }],
  ["kubun.dev/loaded-images", { held: "stored" }],
  ["kubun.dev/pod-network", { "wireguard.isInKernel": "inKernel" }],
  ["kubun.dev/pod-paths", { "*.way": "encapsulation", "*.isExposed": "unencrypted", "*.hasMoreNodes": "truncated" }],
  [
    "kubun.dev/server-paths",
    { "*.seenAs": "observedAddress", "*.isDirect": "direct", "*.reachedAt": "reachableAddress" },
  ],
];

/**
 * Templates are converted together with the ReplicaSets and ControllerRevisions that copy them. They stay equal, so no
 * rollout begins.
 */
export function convertAnnotations(object: KubeObject): void {
  visit(object, (each) => {
    for (const metadata of objectsAt(each, ["metadata"])) convertMetadata(metadata);
    // `managedFields` keeps a renamed key with its owner, which can then change or remove it.
    for (const owned of objectsAt(each, ["f:metadata", "*"])) renameKeys(owned, "f:");
    for (const owned of objectsAt(each, ["f:metadata", "f:finalizers"])) renameKeys(owned, 'v:"', '"');
  });
  if (object.kind !== "Node") return;
  for (const taint of objectsAt(object, ["spec", "taints", "*"])) taint["key"] = newNameOf(taint["key"]);
}

function visit(value: unknown, onObject: (object: JsonObject) => void): void {
  if (typeof value !== "object" || value === null) return;
  if (isJsonObject(value)) onObject(value);
  for (const child of Object.values(value)) visit(child, onObject);
}

function convertMetadata(metadata: JsonObject): void {
  const { annotations, labels, finalizers } = metadata;
  if (isJsonObject(labels)) renameKeys(labels);
  if (Array.isArray(finalizers)) metadata["finalizers"] = finalizers.map(newNameOf);
  if (!isJsonObject(annotations)) return;
  renameKeys(annotations);
  for (const [key, text] of Object.entries(annotations)) {
    const [, renames] = contents.find(([prefix]) => key.startsWith(prefix)) ?? [];
    if (renames && typeof text === "string") annotations[key] = editJson(text, (value) => renameFields(value, renames));
  }
}

function renameKeys(object: JsonObject, before = "", after = ""): void {
  for (const [from, to] of names) renameKey(object, before + from + after, before + to + after);
}

const newNameOf = (name: unknown): unknown => (typeof name === "string" ? (names.get(name) ?? name) : name);
