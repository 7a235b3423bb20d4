/** Finished backups and their repositories, for tests that step through a single backup controller. */
import { resourceReferences } from "#api/client/index.ts";
import { type Draft, formatTime } from "#api/index.ts";
import { type Backup, backups } from "#features/backup/api/index.ts";
import type { BackupEngine } from "#features/backup/controllers/index.ts";
import { type SharedApiServer, startMs } from "../controllers/stepper.ts";
import type { FixtureOverrides } from "../controllers/storage-objects.ts";
import { FakeRestic } from "./fake-restic.ts";
import { testBackupTarget } from "./harness.ts";

export const bucket = "s3:example.test/bucket";
export const hourMs = 3_600_000;
export const hoursAgo = (hours: number): string => formatTime(startMs - hours * hourMs);

/** Creates a complete Backup in `bucket`. */
export const addBackup = (
  api: SharedApiServer,
  name: string,
  { spec, status }: FixtureOverrides = {},
): Promise<Draft<Backup>> =>
  api.add(backups, {
    metadata: { name },
    spec: { target: testBackupTarget(bucket), ...spec },
    status: { phase: "Completed", ...status },
  });

/** A volume of m1, whose snapshot has the volume's name as its ID. */
export const savedVolume = (name: string, more: object = {}) => ({
  name,
  claim: `default/${name}`,
  node: "m1",
  group: name,
  capacityBytes: 1024,
  sizeBytes: 7,
  copies: [{ location: bucket, snapshotId: name }],
  ...more,
});

/** Returns the engine of the node `leader`, and creates the Secret of all targets. */
export async function createEngine(api: SharedApiServer) {
  const metadata = { namespace: "kube-system", name: "backup" };
  await api.add(resourceReferences.secrets, { metadata, stringData: { password: "sesame" } });
  const restic = new FakeRestic({
    nowMs: () => startMs,
    files: new Map([["state", "the store"]]),
    locate: ({ label }) => ({ key: label.replace(/^the repository (\S+) in (.+)$/, "$2 $1"), access: "full" }),
  });
  const engine: BackupEngine = {
    nodeName: "leader",
    clusterId: "cluster",
    restic,
    administrator: api.client,
    passwordOf: async () => "derived",
    isRestorePending: () => false,
    isPasswordExposed: async () => false,
    verifyState: async () => [],
    stageState: async () => ({ path: "state", [Symbol.dispose]: () => undefined }),
  };
  /** Creates the repository `PLACE NAME`. */
  const store = (key: string, ...all: { id: string; tags?: string[]; content?: string }[]) => {
    const snapshots = all.map((each) => ({ time: "", content: "", ...each }));
    const repository = { keyDigest: "key", passwords: new Set(["derived"]), dataFileCount: 1, snapshots };
    restic.repositories.set(key, repository);
    return repository;
  };
  return { engine, restic, store };
}
