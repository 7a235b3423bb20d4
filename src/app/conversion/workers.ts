/**
 * Keeps converted and unconverted nodes apart. A kubelet that misses a renamed annotation would start a pod on a
 * volume's former directory. Until a worker reports its conversion, the servers answer it as if they were down, so it
 * keeps its pods as they are.
 */
import * as v from "valibot";
import type { Client } from "#api/client/index.ts";
import { serviceUnavailable } from "#api/index.ts";
import type { NodeMembershipCheck } from "#apiserver/index.ts";
import { nodeNameOfCertificate } from "#cluster/api/index.ts";
import { readJsonResponse } from "#lib/base/schema/index.ts";
import {
  clusterApiPaths,
  type NodeRecord,
  readNodeRecord,
  readNodeRecords,
  replaceNodeRecord,
} from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

/** In a worker's record, until the worker reports its conversion. */
export const unconvertedField = "isUnconverted";

const convertedHeader = "kubun-converted";
/** A worker sends these when it looks for its servers, which formats 1 and 2 do not. */
export const convertedHeaders: [string, string][] = [[convertedHeader, "true"]];

const isUnconverted = (record: NodeRecord): boolean => unconvertedField in record;

export async function listUnconvertedWorkers(storage: Storage): Promise<readonly string[]> {
  return (await readNodeRecords(storage, true)).filter(isUnconverted).map(({ name }) => name);
}

/** Extends `check`, so that it rejects with a 503 for the requests of unconverted workers. */
export function refusingUnconvertedWorkers(storage: Storage, check: NodeMembershipCheck): NodeMembershipCheck {
  // A conversion marks its workers before the API server starts, so this set only shrinks.
  let waiting: Set<string> | undefined;
  const admit = async (name: string, request: Request): Promise<void> => {
    waiting ??= new Set(await listUnconvertedWorkers(storage));
    if (!waiting.has(name)) return;
    const record = await readNodeRecord(storage, name);
    if (record && isUnconverted(record)) {
      const { [unconvertedField]: _, ...next } = record as NodeRecord & { [unconvertedField]?: true };
      if (!request.headers.has(convertedHeader) || !(await replaceNodeRecord(storage, { record, next })))
        throw serviceUnavailable(`the cluster was upgraded; start the new binary on ${name}`);
    }
    waiting.delete(name);
  };
  return (user, request) => {
    const accepted = check(user);
    if (accepted === undefined || request === undefined || waiting?.size === 0) return accepted;
    return accepted.then(async (isAccepted) => {
      if (isAccepted) await admit(nodeNameOfCertificate(user)!, request);
      return isAccepted;
    });
  };
}

/** Reports this worker's conversion. Only converted servers list the cluster format. */
export async function hasConvertedServers(client: Client, signal: AbortSignal): Promise<boolean> {
  const response = await client.raw(clusterApiPaths.servers, { headers: convertedHeaders, signal });
  const schema = v.object({ clusterFormat: v.optional(v.number()) });
  return (await readJsonResponse(schema, response, "the server")).clusterFormat !== undefined;
}
