/** A single server must report corrupt or deleted files, and the remedy that it suggests must work. */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Problem } from "#api/problems/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const simulated = ["--runtime", "simulated"];
const timeoutMs = 600_000;

const on = (cluster: Cluster, ...words: string[]) => cluster.cli([...words, "--data-dir", cluster.dataDirectory]);
const problemsOf = async (cluster: Cluster): Promise<readonly Problem[]> =>
  JSON.parse((await on(cluster, "status", "-o", "json")).stdout).problems;
const problem = (cluster: Cluster, code: string) =>
  eventually(code, async () => (await problemsOf(cluster)).find((each) => each.code === code));
async function untilHealthy(cluster: Cluster): Promise<void> {
  const isHealthy = async (): Promise<boolean> => {
    expect(await on(cluster, "status")).toMatchObject({ code: 0 });
    return true;
  };
  await eventually("no problem", isHealthy, 150_000, 1_000);
}
const create = (cluster: Cluster, name: string) =>
  cluster.must(["create", "configmap", name, `--from-literal=k=value-of-${name}`]);
const namesIn = async (cluster: Cluster) =>
  (await cluster.must(["get", "configmaps", "-o", "name"])).match(/(?<=\/)(before|after)$/gm) ?? [];

/** Calls `change` with the log and the offset of the ConfigMap's value, and returns the changed log. */
function damageLog(cluster: Cluster, name: string, change: (bytes: Buffer, offset: number) => void): Buffer {
  const path = join(cluster.dataDirectory, "member/0000000000000001.log");
  const bytes = readFileSync(path);
  const offset = bytes.indexOf(`value-of-${name}`);
  expect(offset).toBeGreaterThan(0);
  change(bytes, offset);
  writeFileSync(path, bytes);
  return bytes;
}

/** Retires the oldest key, as a server does days after a rotation. */
function retireOldestKey({ dataDirectory }: Cluster): void {
  const path = join(dataDirectory, "encryption.keys");
  const [oldest, ...others] = readFileSync(path, "utf8").match(/^[^#\n].*\n/gm)!;
  expect(others).toHaveLength(1);
  writeFileSync(`${path}.retired`, oldest);
  writeFileSync(path, others.join(""));
}

describe.skipIf(cannotRun(skipReason))("a single server", () => {
  test(
    "with a flipped bit in its log refuses to start, and agent recover offers the last intact state",
    async () => {
      await using cluster = new Cluster(simulated);
      await cluster.start();
      for (const name of ["before", "after"]) await create(cluster, name);
      await cluster.stop();
      const damaged = damageLog(cluster, "after", (bytes, offset) => (bytes[offset]! ^= 1));
      await expect(cluster.start()).rejects.toThrow(/agent\s+recover/);
      const offer = await on(cluster, "recover");
      expect(offer).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/is damaged between[^]*configmaps\/default\/after/),
      });
      expect(offer.stderr).not.toContain("default/before");
      expect(await on(cluster, "recover", "--yes")).toMatchObject({ code: 0 });
      const kept = join(cluster.dataDirectory, "member.lost-1");
      expect(readFileSync(join(kept, "0000000000000001.log")).equals(damaged)).toBe(true);
      expect(existsSync(join(kept, "history/history.db"))).toBe(true);
      await cluster.start();
      expect(await namesIn(cluster)).toEqual(["before"]);
      await untilHealthy(cluster);
    },
    timeoutMs,
  );

  test.each(["crash", "stop"] as const)(
    "reports a truncated log after a %s until the loss is acknowledged",
    async (how) => {
      // In each case only one file can reveal the loss: the history after a crash, and store.json after a clean stop.
      await using cluster = new Cluster([...simulated, ...(how === "stop" ? ["--history-retention", "0"] : [])]);
      await cluster.start();
      for (const name of ["before", "after"]) await create(cluster, name);
      if (how === "crash") expect(await cluster.cli(["history", "list", "configmap/after"])).toMatchObject({ code: 0 });
      await cluster[how]();
      damageLog(cluster, "after", (bytes, offset) => bytes.fill(0, offset));
      await cluster.start();
      expect(await namesIn(cluster)).toEqual(["before"]);
      expect(await problem(cluster, "StoreLostWrites")).toMatchObject({ severity: "critical" });
      await cluster.stop();
      await cluster.start();
      await problem(cluster, "StoreLostWrites");
      const accepted = await on(cluster, "recover", "--accept-loss");
      expect([accepted.code, accepted.stdout.includes("configmaps/default/after")]).toEqual([0, how === "crash"]);
      expect(existsSync(join(cluster.dataDirectory, "lost-writes/history-1.db"))).toBe(how === "crash");
      await untilHealthy(cluster);
      await cluster.stop();
      await cluster.start();
      await untilHealthy(cluster);
    },
    timeoutMs,
  );

  test(
    "without its log or its node.json does not bootstrap an empty cluster, and recovers from a snapshot with older keys",
    async () => {
      await using cluster = new Cluster(simulated);
      await cluster.start();
      await create(cluster, "before");
      await cluster.must(["create", "secret", "generic", "s", "--from-literal=k=v"]);
      expect(await on(cluster, "snapshot", "save")).toMatchObject({ code: 0 });
      expect(await on(cluster, "encryption", "rotate")).toMatchObject({ code: 0 });
      await create(cluster, "after");
      await cluster.stop();
      retireOldestKey(cluster);
      for (const missing of ["member", "node.json"]) {
        await cluster.stop();
        for (const name of [missing, `${missing}.mirror`])
          rmSync(join(cluster.dataDirectory, name), { recursive: true, force: true });
        await expect(cluster.start()).rejects.toThrow(/is\s+missing[^]*agent\s+recover/);
        expect(await on(cluster, "recover", "--yes")).toMatchObject({ code: 0 });
        await cluster.start();
        expect(await namesIn(cluster)).toEqual(["before"]);
        expect(await cluster.must(["get", "secret", "s", "-o", "jsonpath={.data.k}"])).toBe(btoa("v"));
      }
      await eventually("the status warns", async () =>
        (await problemsOf(cluster)).some(({ code }) => code === "RevokedAccessRestored"),
      );
      await on(cluster, "rotate-credentials", "--dismiss");
      await on(cluster, "encryption", "export", "-");
      await untilHealthy(cluster);
    },
    timeoutMs,
  );

  test(
    "has a daily schedule, reports a deleted snapshot, and replaces it",
    async () => {
      await using cluster = new Cluster(simulated);
      const restartWith = async (...flags: string[]): Promise<void> => {
        await cluster.stop();
        Object.assign(cluster, { flags: [...simulated, ...flags] });
        await cluster.start();
      };
      const directory = join(cluster.dataDirectory, "backups");
      const snapshots = () => readdirSync(directory).filter((name) => name.endsWith(".db"));
      await restartWith("--snapshot-schedule", "@every 2s", "--snapshot-retention", "1");
      await eventually("a snapshot", async () =>
        /Last good +kubun-/.test((await on(cluster, "snapshot", "list")).stdout),
      );
      await restartWith();
      await eventually("the default", async () =>
        (await on(cluster, "snapshot", "list")).stdout.includes('"@every 24h"'),
      );
      await untilHealthy(cluster);
      for (const name of snapshots()) rmSync(join(directory, name));
      await problem(cluster, "ScheduledSnapshotMissing");
      await untilHealthy(cluster);
      expect(snapshots()).toHaveLength(1);
    },
    timeoutMs,
  );

  test(
    "repairs a damaged layer in agent check, and reports an image whose files are gone",
    async () => {
      await using cluster = new Cluster();
      await cluster.start();
      await importBusybox(cluster);
      const images = join(cluster.dataDirectory, "runtime/images");
      const startPod = async (name: string): Promise<string> => {
        await cluster.must(["run", name, "--image", busyboxImage, "--", "sleep", "1000"]);
        return eventually("the pod runs", () => cluster.must(["exec", name, "--", "cat", "/etc/group"]));
      };
      writeFileSync(join(images, "layers/1/etc/group"), "damaged");
      expect(await startPod("old")).toBe("damaged");
      expect((await on(cluster, "check", "-o", "json")).stdout).toContain("containers still use");
      expect(await startPod("new")).toStartWith("root:");
      expect(await cluster.must(["exec", "old", "--", "cat", "/etc/group"])).toBe("damaged");
      await problem(cluster, "DamagedLayerInUse");
      await cluster.must(["delete", "pod", "old", "--grace-period=1"]);
      expect((await problem(cluster, "FilesRepaired")).detail).toContain("layers/1");
      rmSync(join(cluster.dataDirectory, "quarantine"), { recursive: true });
      await untilHealthy(cluster);

      await importBusybox(cluster);
      for (const name of readdirSync(join(images, "blobs"))) rmSync(join(images, "blobs", name));
      expect((await problem(cluster, "ImageUnavailable")).detail).toContain("which has lost them");
      await importBusybox(cluster);
      rmSync(join(cluster.dataDirectory, "quarantine"), { recursive: true });
      await untilHealthy(cluster);
    },
    timeoutMs,
  );
});
