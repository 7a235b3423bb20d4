/** `agent support`: writes a redacted archive of state, metrics and logs. Sources that cannot be read are skipped. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import pLimit from "p-limit";
import type { Client } from "#api/client/index.ts";
import type { KubeList, KubeObject } from "#api/index.ts";
import { nodeProxyPath } from "#api/kubelet/index.ts";
import { coreProblemSources, type CoreClusterState, type ProblemCatalog } from "#api/problems/index.ts";
import { withOptionalTimeout, locateNode, openSession } from "#cli/connection/index.ts";
import {
  type CommandDefinition,
  defineCommand,
  type Io,
  type OptionsOf,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { formatData } from "#cli/output/index.ts";
import { errorMessage, formatBytes, parseJson, shellQuoteIfNeeded, readText } from "#lib/base/index.ts";
import { fileEntry, writeTar } from "#lib/tar/index.ts";
import { writeFileDurably } from "#store/cluster-snapshot/index.ts";
import { collectCheckResults } from "./check.ts";
import { formatMemoryBreakdown } from "./memory-breakdown.ts";
import { Redactor, withoutCredentials } from "./redaction.ts";
import { collectStatus } from "./status.ts";
import { withinNamespaceBudget } from "./support-budget.ts";
import { supportLogSources, supportMachineSources, supportObjectSources } from "./support-files.ts";

const syntax = defineCommand(
  "support [file]",
  "collect state, metrics and logs, without secrets",
  "Write an archive for a bug report: status, checks, objects, metrics, and the logs of this node's agent. " +
    "Secrets are removed. Also works without a quorum, and without the API.",
)
  .repeatable("--log <file>", "additional log file, such as another node's log; repeatable")
  .connected()
  .examples("sudo agent support", "sudo agent support /tmp/report.tar.gz --log n2.log");

type Options = OptionsOf<typeof syntax>;

export const supportCommand = (catalog: ProblemCatalog): CommandDefinition =>
  syntax.runs("non-destructive", (io, ...input) => support(io, catalog, ...input));

/** Maximum number of nodes to collect metrics from. More would add little. */
const nodesMax = 20;
const listsAtOnce = 8;
const responseBytesMax = 256 * 2 ** 20;
const textsAtOnce = 16;

async function support(
  io: Io,
  catalog: ProblemCatalog,
  given: string | undefined,
  { log, ...options }: Options,
): Promise<void> {
  const name = `kubun-support-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}`;
  const path = given ?? `${name}.tar.gz`;
  if (existsSync(path)) throw new UsageError(`${path} exists; name another file`);
  const bundle = new Bundle();
  await withProgress(io, "collecting", () => collect(io, catalog, bundle, options, log));
  const entries = [...bundle.files()].map(([file, text]) => fileEntry(`${name}/${file}`, 0o644, Buffer.from(text)));
  const archive = Bun.gzipSync(Buffer.concat(await Array.fromAsync(writeTar(entries))));
  await writeFileDurably(resolve(path), [archive]);
  const missing = bundle.missing.length === 0 ? "" : " missing.txt says what could not be read.";
  io.out(
    `Wrote ${path} (${formatBytes(archive.length)}) with ${entries.length} files.${missing}\n` +
      "It has no keys, tokens, data of Secrets and ConfigMaps, variables, command lines, or logs of containers.\n" +
      `It has names, well-known labels, images and addresses.\n\nNext, read it before you pass it on:\n  tar -xzf ${shellQuoteIfNeeded(path)}\n`,
  );
}

async function collect(
  io: Io,
  catalog: ProblemCatalog,
  bundle: Bundle,
  options: Omit<Options, "log">,
  logs: readonly string[],
) {
  const { dataDirectory, connection } = locateNode(options);
  const [{ problems: _, ...status }, findings] = await Promise.all([
    collectStatus(io, catalog, options),
    bundle.attempt("check.json", () => collectCheckResults(io, catalog, { ...options, filename: [] })),
  ]);
  const members = status.node?.replica?.members;
  const session = status.cluster && (await openSession(io, connection));
  const state = session ? await collectCluster(io, bundle, session.client, status.cluster?.ready === true) : {};
  if (!session) bundle.missing.push(`objects, metrics: ${status.problem}\n`);
  // Derive the problems again from the redacted state, because the problems in `status` quote unredacted messages.
  const problems = catalog.find({ members, ...bundle.redaction.withoutTraces(state) }, { nowMs: Date.now() });
  bundle.addData("status.json", {
    ...status,
    problems: problems.map((each) => ({ ...each, ...catalog.explain(each) })),
  });
  if (findings) bundle.addData("check.json", findings);
  for (const [file, read] of Object.entries(supportMachineSources(dataDirectory))) await bundle.addText(file, read);
  for (const [file, read] of Object.entries(supportLogSources(dataDirectory, status.node?.agent?.pid, logs)))
    await bundle.addLog(file, read);
}

/** Adds objects and metrics to the bundle, and returns the objects with sensitive values removed. */
async function collectCluster(io: Io, bundle: Bundle, client: Client, isReady: boolean): Promise<CoreClusterState> {
  const read = async (path: string) =>
    readText(await client.raw(path, { signal: withOptionalTimeout(io.signal, 30_000) }), responseBytesMax);
  const readWithLeader = (path: string) =>
    isReady ? read(path) : Promise.reject(new Error("the API server is not ready"));
  const state: Record<string, readonly KubeObject[]> = {};
  const lists = pLimit(listsAtOnce);
  const addList = async (key: string, path: string) => {
    const file = `objects/${key.toLowerCase()}.json`;
    const list = await bundle.attempt(file, async () => parseJson(await read(path)) as KubeList);
    if (!list) return;
    const { kept, omitted } = withinNamespaceBudget(list.items);
    for (const [namespace, count] of omitted) {
      const reason = "it has too much data. Their values were not searched for in messages and logs";
      bundle.missing.push(`${file}: omitted the ${count} largest in the namespace ${namespace}, because ${reason}\n`);
    }
    bundle.addData(file, (state[key] = bundle.redaction.withoutValues(kept)));
  };
  await Promise.all(Object.entries(supportObjectSources).map(([key, path]) => lists(() => addList(key, path))));
  const nodes = (state["nodes"] ?? []).slice(0, nodesMax).flatMap(({ metadata }) => metadata.name ?? []);
  await bundle.addText("members.json", () => read(coreProblemSources.members.path));
  const metrics = await bundle.attempt("metrics/apiserver.txt", () => read("/metrics"));
  if (metrics !== undefined) {
    await bundle.addText("metrics/apiserver.txt", () => metrics);
    await bundle.addText("memory.txt", () => formatMemoryBreakdown(metrics));
  }
  const texts = [
    ["certificates.json", coreProblemSources.certificates.path],
    ...nodes.map((node) => [`metrics/node-${node}.txt`, nodeProxyPath(node, "/metrics")] as const),
    ...nodes.map((node) => [`metrics/node-${node}.json`, nodeProxyPath(node, "/stats/summary")] as const),
  ] as const;
  const requests = pLimit(textsAtOnce);
  await Promise.all(texts.map(([file, path]) => bundle.addText(file, () => requests(() => readWithLeader(path)))));
  return { ...state, ingressEvents: state["events"] } as CoreClusterState;
}

/** Redacts files when the archive is written, because only then are all secret values known. */
class Bundle {
  readonly redaction = new Redactor();
  readonly missing: string[] = [];
  readonly #files = new Map<string, () => string>();

  /** If `read` fails, records the error in `missing` and returns undefined. */
  attempt<T>(file: string, read: () => T | Promise<T>): Promise<T | undefined> {
    return Promise.try(read).catch((error: unknown) => void this.missing.push(`${file}: ${errorMessage(error)}\n`));
  }

  addData(file: string, data: unknown): void {
    this.#files.set(file, () => formatData(this.redaction.withoutTraces(data), "json"));
  }

  /** Adds text written by kubun or the kernel. It must not contain user input. */
  async addText(file: string, read: () => string | Promise<string>): Promise<void> {
    const text = await this.attempt(file, read);
    if (text !== undefined) this.#files.set(file, () => withoutCredentials(text));
  }

  async addLog(file: string, read: () => string | Promise<string>): Promise<void> {
    const text = await this.attempt(file, read);
    if (text !== undefined) this.#files.set(file, () => this.redaction.text(text));
  }

  *files(): Iterable<readonly [name: string, text: string]> {
    for (const file of [...this.#files.keys()].sort()) yield [file, this.#files.get(file)!()];
    if (this.missing.length > 0) yield ["missing.txt", this.redaction.text(this.missing.sort().join(""))];
  }
}
