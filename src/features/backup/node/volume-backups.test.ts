import { expect, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import type { VolumeBackupJob } from "../api/backups.ts";
import type { ResticBackupOptions } from "../restic/index.ts";
import { VolumeBackups, type VolumeBackupsOptions } from "./volume-backups.ts";

type Activity = "rests" | "changes meanwhile" | "is busy";

const job: VolumeBackupJob = {
  volumes: [{ directory: "data", tags: [] }],
  hookBudgetMs: 600_000,
  podUids: ["uid"],
  repositories: [{ url: "/disk/n1", label: "/disk", password: "", credentials: {} }],
};

/** Each snapshot ID records what restic was told to read. */
function start() {
  let activity: Activity;
  let open = 0;
  const sources = (path: string) => {
    open += 1;
    return {
      paths: [path],
      [Symbol.asyncDispose]: async () => {
        open -= 1;
      },
    };
  };
  const saveDirectory = async (path: string, { readsAll }: ResticBackupOptions) => ({
    snapshotId: readsAll ? `all of ${path}` : path,
    sizeBytes: 1,
    addedBytes: 1,
  });
  const volumes: Partial<VolumeBackupsOptions["volumes"]> = {
    view: async () =>
      activity === "is busy" ? undefined : { ...sources("view"), isUnchanged: async () => activity === "rests" },
    stage: async () => sources("copy"),
  };
  const backups = new VolumeBackups({
    clock: createFakeWorld({ startMs: 0 }).clock,
    volumes,
    restic: { open: () => ({ saveDirectory }) },
    pods: (): Pod[] => [{ metadata: namespacedMeta({ uid: "uid" }), spec: { containers: [] } }],
    started: Promise.resolve(),
  } as unknown as VolumeBackupsOptions);
  return async (next: Activity) => {
    activity = next;
    const { snapshots } = await backups.save(job, { signal: new AbortController().signal, onProgress() {} });
    expect(open).toBe(0);
    return snapshots.flat().map((each) => ("snapshotId" in each ? each.snapshotId : each.error));
  };
}

test("an idle volume is read in place, and a busy one from a copy", async () => {
  const save = start();
  expect(await save("rests")).toEqual(["all of view"]);
  expect(await save("is busy")).toEqual(["copy"]);
  expect(await save("rests")).toEqual(["view"]);
});

test("a snapshot of a volume that changed during the read is neither used nor used as a parent", async () => {
  const save = start();
  await save("rests");
  expect(await save("changes meanwhile")).toEqual(["copy"]);
  expect(await save("rests")).toEqual(["all of view"]);
});
