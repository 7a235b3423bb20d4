/**
 * The inputs of `agent support`. Each file is listed explicitly, so a key file cannot be included as part of a
 * directory.
 */
import { closeSync, existsSync, fstatSync, openSync, readFileSync, readSync, statSync } from "node:fs";
import { join } from "node:path";
import { collectionPath, resourceReferences as kinds } from "#api/client/index.ts";
import { dataPaths } from "#app/index.ts";
import { runProgram } from "#lib/base/io.ts";

/** Custom resources are omitted, because there is no way to tell which of their fields hold secrets. */
export const supportObjectSources = Object.fromEntries(
  (
    [
      "nodes",
      "namespaces",
      "events",
      "pods",
      "deployments",
      "replicaSets",
      "statefulSets",
      "daemonSets",
      "jobs",
      "cronJobs",
      "horizontalPodAutoscalers",
      "podDisruptionBudgets",
      "resourceQuotas",
      "limitRanges",
      "leases",
      "apiServices",
      "services",
      "endpointSlices",
      "ingresses",
      "ingressClasses",
      "networkPolicies",
      "configMaps",
      "secrets",
      "persistentVolumes",
      "persistentVolumeClaims",
      "storageClasses",
      "validatingWebhookConfigurations",
      "mutatingWebhookConfigurations",
    ] as const
  ).map((key) => [key, `${collectionPath(kinds[key], undefined)}?resourceVersion=0`]),
);

const systemFiles = [
  "version",
  "meminfo",
  "loadavg",
  "uptime",
  "cgroups",
  "pressure/cpu",
  "pressure/io",
  "pressure/memory",
  "net/dev",
  "net/route",
];

type Read = () => string | Promise<string>;

/** Returns readers for host files, keyed by file name in the archive. */
export function supportMachineSources(dataDirectory: string): Record<string, Read> {
  const paths = [
    ...systemFiles.map((name) => [name.replace("/", "-"), `/proc/${name}`] as const),
    ["os-release", "/etc/os-release"],
    ["resolv.conf", "/etc/resolv.conf"],
    ["node.json", dataPaths(dataDirectory).node],
  ] as const;
  return Object.fromEntries(
    paths
      .filter(([, path]) => existsSync(path))
      .map(([name, path]) => [`machine/${name}`, () => readFileSync(path, "utf8")]),
  );
}

/** The agent logs to stderr, which is either the journal or a file. Container logs are user data and are omitted. */
export function supportLogSources(
  dataDirectory: string,
  agentPid: number | undefined,
  given: readonly string[],
): Record<string, Read> {
  const files = [
    ["agent.log", `/proc/${agentPid}/fd/2`],
    ["shim.log", join(dataPaths(dataDirectory).runtime, "shim.log")],
  ].filter(([, path]) => existsSync(path!) && statSync(path!).isFile());
  const all = [...files, ...given.map((path, index) => [`given-${index + 1}.log`, path])];
  return {
    ...Object.fromEntries(all.map(([name, path]) => [`logs/${name}`, () => tailOf(path!)])),
    ...(Bun.which("journalctl") !== null && { "logs/journal.log": readJournal }),
  };
}

const logBytesMax = 4 * 2 ** 20;

/** Returns whole lines only, because a partial line could hold part of a secret that redaction would miss. */
function tailOf(path: string): string {
  const file = openSync(path, "r");
  try {
    const start = Math.max(0, fstatSync(file).size - logBytesMax);
    const buffer = Buffer.alloc(logBytesMax);
    const text = buffer.toString("utf8", 0, readSync(file, buffer, 0, logBytesMax, start));
    return start === 0 ? text : text.slice(text.indexOf("\n") + 1);
  } finally {
    closeSync(file);
  }
}

async function readJournal(): Promise<string> {
  const command = ["journalctl", "--unit", "kubun", "--lines", "20000", "--output", "short-iso", "--no-pager"];
  return (await runProgram(command, { timeoutMs: 20_000, exitCodes: "any" })).stdout;
}
