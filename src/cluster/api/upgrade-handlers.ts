/** Handlers under `/kubun/v1/upgrade`. Nodes may report and download; everything else is for administrators. */
import * as v from "valibot";
import { badRequest } from "#api/index.ts";
import {
  type Binary,
  ChecksumError,
  type ClusterFormatStatus,
  finalizeClusterFormat,
  upgradeInstructionFor,
  sortByUpgradeOrder,
  isUpgradeInProgress,
  formatNodeNames,
  type NodeUpgradeReport,
  nodeUpgradeReportSchema,
  type ObservedNode,
  observeNodes,
  observeClusterFormat,
  readUpgrade,
  replaceUpgrade,
  upgradeReportRange,
  rollBackUpgrade,
  type Upgrade,
  type UpgradeRequest,
} from "#cluster/upgrade/index.ts";
import type { BinaryStore } from "#cluster/upgrade/io.ts";
import { equalJson, type FormatTable, formatVersions, isJsonObject } from "#lib/base/index.ts";
import {
  encodeRecord,
  nodePrefix,
  nodePrefixEnd,
  parseNodeFormatsQuery,
  recordNodeFormats,
} from "#store/cluster/index.ts";
import {
  callingNode,
  type ClusterApiRequest,
  conflict,
  findNodeRecord,
  notFound,
  readJson,
} from "./cluster-api-request.ts";

export interface UpgradeStatus {
  /** The latest upgrade, which may have finished. */
  readonly upgrade?: Upgrade | undefined;
  /** In upgrade order. */
  readonly nodes: readonly ObservedNode[];
  /** Only in a dry run. The client checks the new binary against this, because its own version may differ. */
  readonly server?: { readonly formats: FormatTable };
  /** Only in the response to a GET. Release 0.1.0 omits it. */
  readonly clusterFormat?: ClusterFormatStatus;
}

const binaryBytesMax = 1024 ** 3;
const periodMsMax = 3_600_000;
const textLengthMax = 500;

export async function getUpgradeStatus(call: ClusterApiRequest): Promise<Response> {
  const { upgrade } = await readUpgrade(call.storage);
  const nodes = await observe(call, isUpgradeInProgress(upgrade) ? upgrade : undefined);
  const { status: clusterFormat } = await observeClusterFormat(call, nodes);
  return Response.json({ upgrade, nodes, clusterFormat } satisfies UpgradeStatus);
}

/** Receives `{ format }`, so that the cluster switches only to the format that the administrator has confirmed. */
export async function finalizeUpgrade(call: ClusterApiRequest): Promise<Response> {
  const { format } = await readJson(call);
  if (!isCount(format, Number.MAX_SAFE_INTEGER)) throw badRequest("format must be a number");
  const refusal = await finalizeClusterFormat(call, format);
  if (refusal !== undefined) throw conflict(`cannot switch to cluster format ${format}: ${refusal}`);
  return Response.json({});
}

const observe = async (call: ClusterApiRequest, upgrade?: Upgrade) =>
  sortByUpgradeOrder(await observeNodes(call, upgrade));

/** With `?dryRun=All`, only runs the checks and needs no upload. */
export async function startUpgrade(call: ClusterApiRequest): Promise<Response> {
  const { world, storage, request } = call;
  const binaries = binariesOf(call);
  const wanted = parseRequest(await readJson(call));
  const stored = await readUpgrade(storage);
  if (isUpgradeInProgress(stored.upgrade)) throw conflict(inProgress);
  const nodes = await observe(call);
  checkNodes(nodes, wanted);
  if (request.url.searchParams.has("dryRun"))
    return Response.json({ nodes, server: { formats: formatVersions } } satisfies UpgradeStatus);

  const missing = wanted.binaries.find((binary) => !binaries.isUploaded(binary));
  if (missing !== undefined) throw badRequest(`the binary ${missing.sha256} was not uploaded to this server`);
  const upgrade: Upgrade = {
    ...wanted,
    id: world.random.uuid(),
    user: request.user.username,
    started: new Date(world.clock.now()).toISOString(),
    phase: "preparing",
    message: "copying the new binary to all nodes",
  };
  const replace = replaceUpgrade(stored, upgrade);
  const { succeeded } = await storage.txn({
    ...replace,
    success: [...replace.success, { type: "delete", ...upgradeReportRange }],
  });
  if (!succeeded) throw conflict(inProgress);
  binaries.assign(upgrade.id, wanted.binaries);
  return Response.json({ upgrade, nodes } satisfies UpgradeStatus, { status: 201 });
}

const inProgress = 'an upgrade is in progress; follow it with "agent upgrade --status", or roll it back with --abort';

function checkNodes(all: readonly ObservedNode[], { binaries, without }: UpgradeRequest): void {
  const unknown = without.find((name) => !all.some((node) => node.name === name));
  if (unknown !== undefined) throw badRequest(`there is no node ${JSON.stringify(unknown)} in the cluster`);
  const nodes = all.filter(({ name }) => !without.includes(name));
  const hasBinary = ({ architecture }: ObservedNode): boolean =>
    architecture === undefined || binaries.some((binary) => binary.architecture === architecture);
  const others = nodes.filter((node) => !hasBinary(node));
  if (others.length > 0) {
    throw badRequest(
      `there is no binary for ${others[0]!.architecture}, the architecture of ${formatNodeNames(others)}; ` +
        "use a release with binaries for all architectures, or skip nodes with --without",
    );
  }
  const troubled = nodes.find(({ unhealthyReason }) => unhealthyReason !== undefined);
  if (troubled === undefined) return;
  const { name, unhealthyReason } = troubled;
  throw conflict(
    `the cluster is not healthy: ${name} ${unhealthyReason}; repair it, or skip it with --without ${name}`,
  );
}

function parseRequest({ binaries, without = [], timeoutMs, minHealthyMs }: Record<string, unknown>): UpgradeRequest {
  if (!Array.isArray(binaries) || binaries.length === 0) throw badRequest("binaries must be a non-empty list");
  const parsed = binaries.map(parseBinary);
  const isUnique = (key: keyof Binary): boolean => new Set(parsed.map((each) => each[key])).size === parsed.length;
  if (!isUnique("architecture") || !isUnique("sha256")) throw badRequest("specify one binary per architecture");
  if (!Array.isArray(without) || !without.every(isText)) throw badRequest("without must be a list of names");
  if (!isCount(timeoutMs, periodMsMax) || timeoutMs < 1000) throw badRequest("the timeout must be from 1s to 1h");
  if (!isCount(minHealthyMs, periodMsMax)) throw badRequest("the settle time must be from 0s to 1h");
  return { binaries: parsed, without, timeoutMs, minHealthyMs };
}

function parseBinary(value: unknown): Binary {
  const { architecture, sha256, sizeBytes } = isJsonObject(value) ? value : ({} as Record<string, unknown>);
  if (isText(architecture) && isChecksum(sha256) && isCount(sizeBytes, binaryBytesMax)) {
    return { architecture, sha256, sizeBytes };
  }
  throw badRequest("a binary needs architecture, sha256 and sizeBytes");
}

export async function abortUpgrade(call: ClusterApiRequest): Promise<Response> {
  for (;;) {
    const stored = await readUpgrade(call.storage);
    const { upgrade } = stored;
    if (!isUpgradeInProgress(upgrade)) throw notFound("no upgrade is in progress");
    if (upgrade.phase === "rollingBack") return Response.json(upgrade);
    const next = rollBackUpgrade(upgrade, `${call.request.user.username} has aborted the upgrade`);
    if ((await call.storage.txn(replaceUpgrade(stored, next))).succeeded) return Response.json(next);
  }
}

/**
 * The query has `offset` and `size` in bytes. The response gives the offset to resume from, so an upload survives lost
 * and repeated requests.
 */
export async function uploadBinary(call: ClusterApiRequest, sha256: string): Promise<Response> {
  const offset = bytesParameter(call, "offset");
  const sizeBytes = bytesParameter(call, "size");
  if (!isChecksum(sha256)) throw badRequest("a binary's name must be its SHA-256 checksum");
  const binaries = binariesOf(call);
  const piece = await call.request.body();
  const receivedBytes = await binaries.upload({ sha256, sizeBytes }, offset, piece).catch((error: unknown) => {
    throw error instanceof ChecksumError ? badRequest(error.message) : error;
  });
  return Response.json({ receivedBytes });
}

/** Sends one chunk of a binary of the current upgrade, starting at `?offset=`. */
export async function serveUpgradeBinary(call: ClusterApiRequest, sha256: string): Promise<Response> {
  const { upgrade } = await readUpgrade(call.storage, true);
  const isListed = isUpgradeInProgress(upgrade) && upgrade.binaries.some((binary) => binary.sha256 === sha256);
  const piece = isListed ? await binariesOf(call).read(upgrade.id, sha256, bytesParameter(call, "offset")) : undefined;
  if (piece === undefined) throw notFound("this server does not have this binary");
  return new Response(piece, { headers: { "content-type": "application/octet-stream" } });
}

/** Receives a node's progress as `{ report? }`, and responds with its next instruction as `{ order? }`. */
export async function handleUpgradeReport(call: ClusterApiRequest): Promise<Response> {
  const { storage } = call;
  const name = callingNode(call);
  if (name === undefined) throw badRequest("only nodes report on an upgrade");
  // Reported here too, so that the records are current by the time an upgrade or a downgrade ends.
  const formats = parseNodeFormatsQuery(call.request.url.searchParams);
  await recordNodeFormats(storage, await findNodeRecord(call, name), formats);
  const { report } = await readJson(call);
  const { upgrade } = await readUpgrade(storage);
  if (!isUpgradeInProgress(upgrade)) return Response.json({});
  if (isJsonObject(report) && report["id"] === upgrade.id) {
    const key = upgradeReportRange.key + name;
    const value = encodeRecord(parseReport(report));
    const [present] = (await storage.range({ key, serializable: true })).kvs;
    if (present === undefined || !equalJson([...present.value], [...value])) {
      await storage.txn({ compare: [], success: [{ type: "put", key, value }], failure: [] });
    }
  }
  const nodes = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd, countOnly: true, serializable: true });
  return Response.json({ order: upgradeInstructionFor(upgrade, name, nodes.count) });
}

/**
 * Validates and sanitizes a report. A compromised node may send anything, and its text ends up on an administrator's
 * terminal.
 */
function parseReport(report: object): NodeUpgradeReport {
  const { success, output } = v.safeParse(nodeUpgradeReportSchema, {
    version: "",
    onProbation: false,
    isPrepared: false,
    ...report,
  });
  if (!success) throw badRequest("this is not a valid node report");
  const printable = (text: string) => text.slice(0, textLengthMax).replaceAll(/\p{C}/gu, " ");
  return { ...output, version: printable(output.version), problem: output.problem && printable(output.problem) };
}

function binariesOf({ binaries }: ClusterApiRequest): BinaryStore {
  if (binaries === undefined) throw conflict("this server runs with --disable upgrade or --api-only");
  return binaries;
}

function bytesParameter({ request }: ClusterApiRequest, name: string): number {
  const value = Number(request.url.searchParams.get(name) ?? Number.NaN);
  if (!isCount(value, binaryBytesMax)) throw badRequest(`${name} must be a number of bytes, at most ${binaryBytesMax}`);
  return value;
}

const isText = (value: unknown): value is string => typeof value === "string";
const isChecksum = (value: unknown): value is string => isText(value) && /^[0-9a-f]{64}$/.test(value);
const isCount = (value: unknown, max: number): value is number =>
  typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= max;
