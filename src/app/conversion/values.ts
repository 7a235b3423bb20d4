/** Applies the steps for objects and records, wherever those are stored: the store, a snapshot, a backup or the history. */
import type { KubeObject } from "#api/index.ts";
import { encodeStoredObject, registryPrefix } from "#apiserver/index.ts";
import { isJsonObject, parseJson } from "#lib/base/index.ts";
import { editJson } from "./rename.ts";
import { convertAnnotations } from "./steps/annotations.ts";
import { convertFieldManagers } from "./steps/applications.ts";
import { convertClusterRecord } from "./steps/cluster-records.ts";
import { convertKind } from "./steps/kinds.ts";

const objectSteps: readonly ((object: KubeObject, from: number) => void)[] = [
  convertAnnotations,
  convertKind,
  convertFieldManagers,
];

const lastApplied = "kubectl.kubernetes.io/last-applied-configuration";

/** Changes `object` in place. `from` is the data format that wrote it. */
export function convertObject(object: unknown, from: number): void {
  if (!isKubeObject(object)) return;
  for (const step of objectSteps) step(object, from);
  const { annotations = {} } = object.metadata;
  const applied = annotations[lastApplied];
  if (applied !== undefined) annotations[lastApplied] = editJson(applied, (each) => convertObject(each, from));
}

const isKubeObject = (value: unknown): value is KubeObject => isJsonObject(value) && isJsonObject(value["metadata"]);

export const recordPrefix = "/kubun/";

/**
 * Returns `value` itself if nothing changes, as for an encrypted value or a key of an etcd client. The result depends
 * only on the arguments, so all replicas agree on it.
 */
export function convertValue(key: string, value: Uint8Array, from: number): Uint8Array {
  const bytes = bufferOf(value);
  if (key.startsWith(recordPrefix)) {
    const text = bytes.toString();
    const converted = editJson(text, (record) => convertClusterRecord(key, record));
    return converted === text ? value : Buffer.from(converted);
  }
  const mayChange = ["kubun.dev", "agent-compose", "agent-deploy"].some((word) => bytes.includes(word));
  if (!key.startsWith(registryPrefix) || !isPlainObjectValue(value) || !mayChange) return value;
  const text = bytes.toString();
  const converted = editJson(text, (object) => convertObject(object, from));
  return converted === text ? value : encodeStoredObject(parseJson(converted) as KubeObject);
}

const objectStart = Buffer.from('{"apiVersion":');

/** False for an encrypted object, and for the API server's allocations. */
export const isPlainObjectValue = (value: Uint8Array): boolean =>
  objectStart.equals(value.subarray(0, objectStart.length));

const bufferOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer => Buffer.from(buffer, byteOffset, length);
