/** Leader task that advances each CA rotation once all nodes have completed its current step. */
import { isFutureTimestamp, repeat, type World } from "#lib/base/index.ts";
import {
  caRecordKey,
  type CaRecord,
  nodeCertificatesStoreKey,
  encodeRecord,
  planCaRotation,
  readCaRecords,
  readCertificates,
  readCredentialRotation,
  readNodeRecords,
} from "#store/cluster/index.ts";
import { type LeaderKey, type Storage, txnAsLeader } from "#store/mvcc/index.ts";

export interface RotationTaskOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  readonly leaderKey: LeaderKey;
}

const periodMs = 5_000;

export function startCaRotationTask(options: RotationTaskOptions): () => void {
  const { world } = options;
  return repeat(world.clock, periodMs, () =>
    advanceCaRotations(options).catch((error: unknown) => {
      world.log.warn("failed to advance the CA rotation", { error });
    }),
  );
}

export async function advanceCaRotations({ world, storage, leaderKey }: RotationTaskOptions): Promise<void> {
  const records = await readCaRecords(storage, true);
  const [nodes, certificates] = await Promise.all([readNodeRecords(storage, true), readCertificates(storage, true)]);
  const phase = (await readCredentialRotation(storage, true))?.phase;
  for (const record of records) {
    const { name, replacement } = record;
    if (replacement === undefined) continue;
    const nowMs = world.clock.now();
    const plan = planCaRotation({ record: { ...record, replacement }, nodes, certificates, nowMs, phase });
    // Restart the step if the clock was set back.
    const next = isFutureTimestamp(replacement.stepStartedMs, nowMs) ? replacement.step : plan.next;
    if (next === undefined) continue;
    const { replacement: _, ...rest } = record;
    const moved: CaRecord =
      next === "done" ? rest : { ...rest, replacement: { ...replacement, step: next, stepStartedMs: nowMs } };
    const key = caRecordKey(name);
    const compare = [{ key, target: "value", result: "=", value: encodeRecord(record) }] as const;
    const put = { type: "put", key, value: encodeRecord(moved) } as const;
    await txnAsLeader(storage, { compare, success: [put], failure: [] }, leaderKey);
    world.log.info("CA rotation advanced", { authority: name, step: next });
  }
  const names = new Set(nodes.map(({ name }) => name));
  const gone = certificates.filter(({ node }) => !names.has(node)).map(({ node }) => nodeCertificatesStoreKey(node));
  if (gone.length === 0) return;
  const success = gone.map((key) => ({ type: "delete", key }) as const);
  await txnAsLeader(storage, { compare: [], success, failure: [] }, leaderKey);
}
