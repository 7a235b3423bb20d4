/** The JSON files in a data directory. */
import { basename } from "node:path";
import { isJsonObject, type JsonObject, UnreadableFormatError } from "#lib/base/index.ts";
import { objectsAt, renameFields, renameKey } from "../rename.ts";
import { convertObject } from "../values.ts";

/** The format that the steps produce. */
export const convertedFormat = 3;

export interface FileStep {
  /** A glob, relative to the data directory. */
  readonly files: string;
  /** Changes `json` in place. */
  readonly convert: (json: JsonObject, context: { readonly path: string; readonly from: number }) => void;
}

export const fileSteps: readonly FileStep[] = [
  { files: "node.json", convert: (json, { path }) => convertNodeFile(json, path) },
  { files: "rejoin/**/node.json", convert: (json, { path }) => convertNodeFile(json, path) },
  { files: "store.json", convert: ({ node }, { path }) => isJsonObject(node) && convertNodeFile(node, path) },
  {
    files: "restore.json",
    convert(json, { from }) {
      json["format"] = convertedFormat;
      convertObject(json["backup"], from);
    },
  },
  { files: "sockets/*.json", convert: (json) => renameFields(json, { "processes.*.birth": "startId" }) },
  { files: "runtime/{sandboxes,containers}/*/{pause,monitor}.json", convert: convertProcessIdentity },
  { files: "runtime/{sandboxes,containers}/*/{sandbox,container}.json", convert: convertRuntimeRecord },
];

/**
 * The offline cache holds unconverted objects, and the servers fill it again. The state of an upgrade belongs to the
 * binaries of that upgrade. The runtime writes its helper programs at each start.
 */
export const obsoletePaths: readonly string[] = ["offline", "offline.key", "upgrade/state.json", "runtime/programs"];

/** @throws UnreadableFormatError for the file of a build that precedes the first release */
export function convertNodeFile(file: JsonObject, path: string): void {
  // Every release records the hosts at each start. A restored node has neither field until then.
  if ("podLogs" in file && !("publicHosts" in file)) {
    throw new UnreadableFormatError(
      `${path} was written by a development build from before the first release, which cannot be converted; use that build`,
    );
  }
  renameFields(file, { podLogs: "podLogsDir", startedAs: "lastDataDir", "cluster.isFounder": "clusterInit" });
  file["format"] = convertedFormat;
  for (const cluster of objectsAt(file, ["cluster"])) {
    // Without this, a server whose log is missing would start an empty cluster.
    if (cluster["role"] === "server" && cluster["memberId"] !== 0) cluster["replica"] ??= "created";
  }
}

export function convertProcessIdentity(json: JsonObject): void {
  renameKey(json, "birth", "startId");
}

function convertRuntimeRecord(record: JsonObject, { path }: { readonly path: string }): void {
  for (const annotations of objectsAt(record, ["config", "annotations"])) {
    renameKey(annotations, "kubun.dev/round", "kubun.dev/restart-round");
    renameKey(annotations, "kubun.dev/size", "kubun.dev/initial-resources");
    renameKey(annotations, "kubun.dev/stop", "kubun.dev/stop-options");
    if (basename(path) === "sandbox.json") annotations["kubun.dev/pod-origin"] ??= JSON.stringify(podOriginOf(record));
  }
}

/** The log history files a pod's logs under its workload, which the pod's labels reveal. */
function podOriginOf(sandbox: JsonObject): object {
  const [{ podName } = {}] = objectsAt(sandbox, ["config"]);
  const [labels = {}] = objectsAt(sandbox, ["config", "labels"]);
  const owner = String(podName).replace(/-[^-]+$/, "");
  const workloads = [
    ["pod-template-hash", `Deployment/${owner.replace(/-[^-]+$/, "")}`],
    ["statefulset.kubernetes.io/pod-name", `StatefulSet/${owner}`],
    ["pod-template-generation", `DaemonSet/${owner}`],
    ["job-name", `Job/${String(labels["job-name"])}`],
  ] as const;
  const [, object = `Pod/${String(podName)}`] = workloads.find(([label]) => label in labels) ?? [];
  return { creationTimestamp: new Date(Number(sandbox["createdAtMs"])).toISOString(), object };
}
