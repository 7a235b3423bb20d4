/** Store records of `agent rotate-credentials`, which cluster/credential-rotation implements. They hold no secrets. */
import * as v from "valibot";
import { fairShare } from "#lib/base/index.ts";
import type { Infer } from "#lib/base/schema/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { decodeRecord, workerKeysSchema } from "./records.ts";

/**
 * - `nodeKeys`: each node generates keys that no earlier copy contains. The administrator's approval ends this phase.
 * - `authorities`: the five CAs are replaced, and workers switch to their new keys.
 * - `tokens`: the new ServiceAccount key signs, and kubelets replace projected tokens and pod network keys.
 * - `tokenKey`: the old ServiceAccount key is dropped.
 * - `secrets`: no old credential works anymore, so the command replaces the secrets that are kept in the store.
 */
const phaseSchema = v.picklist(["nodeKeys", "authorities", "tokens", "tokenKey", "secrets"]);

const reportedPodsMax = 200;
/** Each is `namespace/name`. */
const podsSchema = v.pipe(
  v.array(v.pipe(v.string(), v.regex(/^[a-z0-9-]{1,63}\/[a-z0-9.-]{1,253}$/))),
  v.maxLength(reportedPodsMax),
);

/** Shortens a list of pods so that it can be stored. The namespaces with the most pods lose theirs first. */
export const limitReportedPods = (pods: readonly string[]): readonly string[] =>
  fairShare(pods, reportedPodsMax, (pod) => pod.split("/")[0]);

export const credentialRotationSchema = v.object({
  /** Eight hex digits. */
  id: v.string(),
  phase: phaseSchema,
  startedMs: v.number(),
  /** When the current phase began. */
  phaseStartedMs: v.number(),
  /** The pods that still had or used an old token when its key was dropped. */
  stalePods: podsSchema,
  /** The steps of the `secrets` phase that are complete. */
  completedSteps: v.array(v.string()),
});
export type CredentialRotation = Infer<typeof credentialRotationSchema>;

/** What nodes must know to follow a rotation. */
export const rotationNoticeSchema = v.object({
  rotation: v.optional(
    v.object({
      ...v.pick(credentialRotationSchema, ["id", "phase"]).entries,
      /** The new CAs of the kubelet's clients, in PEM. Empty until the approval. */
      newCas: v.string(),
    }),
  ),
  /** The `kid` that projected tokens should have. Absent until a replacement key signs. */
  tokenKeyId: v.optional(v.string()),
});
export type RotationNotice = Infer<typeof rotationNoticeSchema>;

export const rotationReportSchema = v.object({
  rotationId: v.string(),
  node: v.string(),
  /** A worker's new public keys. The first report fixes them. */
  workerKeys: v.optional(workerKeysSchema),
  /** A server's new public key. */
  nodeKey: v.optional(v.string()),
  /** Set if two machines have reported different keys for this node. One of them runs on a copy of its disk. */
  isContested: v.optional(v.literal(true)),
  /** The pods whose token files are still old. Absent until the kubelet has replaced what it can. */
  unrefreshedPods: v.optional(podsSchema),
  /** The pods that this server has seen with an old token, and those that it has seen with a new one. */
  tokenUsers: v.optional(v.object({ old: podsSchema, new: podsSchema })),
});
export type RotationReport = Infer<typeof rotationReportSchema>;

export const rotationKeyRange = { key: "/kubun/rotation/", rangeEnd: "/kubun/rotation0" } as const;
export const rotationStoreKey = "/kubun/rotation/state";
export const rotationReportKey = (node: string): string => `/kubun/rotation/reports/${node}`;

/** Returns undefined unless a rotation is in progress. */
export async function readCredentialRotation(
  storage: Storage,
  serializable = false,
): Promise<CredentialRotation | undefined> {
  const { kvs } = await storage.range({ key: rotationStoreKey, serializable });
  return kvs[0] && decodeRecord(credentialRotationSchema, kvs[0]);
}

/** Returns the reports by node name. With `node`, reads only that node's report. */
export async function readRotationReports(
  storage: Storage,
  { id }: Pick<CredentialRotation, "id">,
  node?: string,
): Promise<ReadonlyMap<string, RotationReport>> {
  const all = { key: rotationReportKey(""), rangeEnd: "/kubun/rotation/reports0" };
  const { kvs } = await storage.range(node === undefined ? all : { key: rotationReportKey(node) });
  const reports = kvs.map((kv) => decodeRecord(rotationReportSchema, kv));
  return new Map(reports.filter(({ rotationId }) => rotationId === id).map((report) => [report.node, report]));
}
