/**
 * Handlers for `agent certs rotate --ca`. They write new CAs to the store, with the keys encrypted for each
 * server. A leader task then advances the rotation, and every node follows it.
 */
import { badRequest } from "#api/index.ts";
import { createCaRecord, replaceCaRecords } from "#cluster/certificates/index.ts";
import {
  clusterCaNames,
  type CaName,
  type CaRecord,
  readCaRecords,
  readCredentialRotation,
  readNodeRecords,
} from "#store/cluster/index.ts";
import { listCertificates } from "./certificate-handlers.ts";
import { type ClusterApiRequest, conflict, readJson } from "./cluster-api-request.ts";

/**
 * Whether clients outside the nodes depend on the CA: kubeconfigs, etcd clients, and ServiceAccount tokens, which
 * kubelets renew within a day.
 */
const isUsedOutside: Readonly<Record<CaName, boolean>> = {
  ca: true,
  "etcd-ca": true,
  "service-account": true,
  "kubelet-client-ca": false,
  "front-proxy-ca": false,
  "peer-ca": false,
};
const overlapDefaultMs = 25 * 3_600_000;
const overlapMsMax = 365 * 86_400_000;

/** The body lists the CAs to rotate, and how long the old ones stay trusted. */
export async function rotateCas(call: ClusterApiRequest): Promise<Response> {
  const { storage, world } = call;
  const body = await readJson(call);
  const names = readNames(body);
  const overlapMs = readOverlap(body);
  const [records, nodes] = await Promise.all([readCaRecords(storage), readNodeRecords(storage)]);
  const busy = names.filter((name) => records.some((record) => record.name === name && record.replacement));
  if (busy.length > 0) {
    throw conflict(`${busy.join(", ")} is being replaced already; "agent certs show --all" shows the progress`);
  }
  const servers = nodes.filter(({ role }) => role === "server");
  const joining = servers.find(({ nodeKey }) => nodeKey === undefined);
  if (joining) throw conflict(`${joining.name} has not started as a server yet; wait for it, or remove it`);
  const nodeKeys = new Map(servers.map(({ name, nodeKey }) => [name, nodeKey!]));
  const options = { pki: call.pki, records, nodeKeys, nowMs: world.clock.now() };
  const create = (name: CaName) =>
    createCaRecord(name, { ...options, overlapMs: overlapMs ?? (isUsedOutside[name] ? overlapDefaultMs : 0) });
  await put(call, records, await Promise.all(names.map(create)));
  world.log.info("started CA rotation", { names: names.join(", "), user: call.request.user.username });
  return listCertificates(call);
}

/** Updates the rotations in progress. The body has `without`, the workers not to wait for, and `overlapMs`. */
export async function expediteCaRotations(call: ClusterApiRequest): Promise<Response> {
  const body = await readJson(call);
  const overlapMs = readOverlap(body);
  const { without = [] } = body;
  const workers = (await readNodeRecords(call.storage)).filter(({ role }) => role === "worker");
  if (!Array.isArray(without)) throw badRequest("without must be a list of workers");
  const unknown = without.filter((name) => !workers.some((worker) => worker.name === name));
  if (unknown.length > 0)
    throw badRequest(`there is no worker ${unknown.map((name) => JSON.stringify(name)).join(", ")} in the cluster`);
  const all = await readCaRecords(call.storage);
  const changed = all.flatMap((record): readonly CaRecord[] => {
    const { replacement } = record;
    if (replacement === undefined) return [];
    const others = new Set([...replacement.without, ...(without as string[])]);
    return [
      {
        ...record,
        replacement: { ...replacement, overlapMs: overlapMs ?? replacement.overlapMs, without: [...others] },
      },
    ];
  });
  if (changed.length === 0) throw badRequest("no CA rotation is in progress");
  await put(call, all, changed);
  return listCertificates(call);
}

function readNames({ names }: Record<string, unknown>): readonly CaName[] {
  const isKnown = (name: unknown): name is CaName => clusterCaNames.includes(name as CaName);
  if (Array.isArray(names) && names.length > 0 && names.every(isKnown)) return [...new Set(names)];
  throw badRequest(`names must be a list of ${clusterCaNames.join(", ")}`);
}

function readOverlap({ overlapMs }: Record<string, unknown>): number | undefined {
  if (overlapMs === undefined) return undefined;
  if (typeof overlapMs === "number" && overlapMs >= 0 && overlapMs <= overlapMsMax) return overlapMs;
  throw badRequest("the overlap must be a number of milliseconds (overlapMs), a year at most");
}

async function put(
  { storage }: ClusterApiRequest,
  stored: readonly CaRecord[],
  next: readonly CaRecord[],
): Promise<void> {
  if ((await readCredentialRotation(storage)) !== undefined)
    throw conflict('all credentials are being replaced; run "agent rotate-credentials" on a server to follow that');
  const { succeeded } = await storage.txn({ ...replaceCaRecords(stored, next), failure: [] });
  if (!succeeded) throw conflict("the rotation just advanced; try again");
}
