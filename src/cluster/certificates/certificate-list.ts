/** Reads all nodes' certificate reports, and the CA rotations in progress. */
import {
  type CaName,
  nodeCertificatesStoreKey,
  encodeRecord,
  type NodeCertificates,
  planCaRotation,
  readCaRecords,
  readCertificates,
  readNodeRecords,
  type RotationStep,
} from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { type CertificateWarning, certificateWarnings } from "./certificate-warnings.ts";

export interface CertificateList {
  /** Only nodes that are still in the cluster. */
  readonly nodes: readonly NodeCertificates[];
  readonly replacements: readonly RotationStatus[];
  readonly warnings: readonly CertificateWarning[];
}

export interface RotationStatus {
  readonly authority: CaName;
  readonly step: RotationStep;
  readonly started: string;
  /** Until when clients may use the old CA. Empty if the current step has no overlap. */
  readonly overlapEnds: string;
  /** The nodes that have not completed the step yet. */
  readonly waitingFor: readonly string[];
  /** The nodes that the rotation does not wait for. */
  readonly without: readonly string[];
}

/** With `serializable`, only this replica is read. */
export async function readCertificateList(
  storage: Storage,
  { nowMs, serializable = false }: { readonly nowMs: number; readonly serializable?: boolean },
): Promise<CertificateList> {
  const [records, nodes, certificates] = await Promise.all([
    readCaRecords(storage, serializable),
    readNodeRecords(storage, serializable),
    readCertificates(storage, serializable),
  ]);
  const time = (ms: number): string => new Date(ms).toISOString();
  const replacements = records.flatMap((record): readonly RotationStatus[] => {
    const { name, replacement } = record;
    if (replacement === undefined) return [];
    const { step, startedMs, stepStartedMs, overlapMs, without } = replacement;
    const { waitingFor } = planCaRotation({ record: { ...record, replacement }, nodes, certificates, nowMs });
    const overlapEnds = step === "sign" && overlapMs > 0 ? time(stepStartedMs + overlapMs) : "";
    return [{ authority: name, step, started: time(startedMs), overlapEnds, waitingFor, without }];
  });
  const names = new Set(nodes.map(({ name }) => name));
  const present = certificates.filter(({ node }) => names.has(node));
  return { nodes: present, replacements, warnings: present.flatMap((node) => certificateWarnings(node, nowMs)) };
}

export async function putCertificates(storage: Storage, report: NodeCertificates): Promise<void> {
  const put = { type: "put", key: nodeCertificatesStoreKey(report.node), value: encodeRecord(report) } as const;
  await storage.txn({ compare: [], success: [put], failure: [] });
}
