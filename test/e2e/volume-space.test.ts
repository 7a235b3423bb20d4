/** A runaway writer and a failing pool on a small disk, with real containers. Each printed remedy is carried out. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { RootCauseProblem } from "#api/problems/index.ts";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";
import { withConsequences } from "../support/problems.ts";
import { cannotRun, noBtrfs } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const timeoutMs = 180_000;

describe.skipIf(cannotRun(skipReason, noBtrfs)).each([
  { storageClassName: undefined, diskSize: "1200M" },
  { storageClassName: "replicated", diskSize: "6G" },
])("volumes of the class $storageClassName on a disk of $diskSize", ({ storageClassName, diskSize }) => {
  const image = join(testDirectory(), "disk.img");
  let cluster: Cluster;

  const exec = (name: string, script: string) => cluster.must(["exec", `${name}-0`, "--", "sh", "-ec", script]);
  const untilWrites = (name: string) =>
    eventually(`${name} writes`, () => exec(name, "date >> /data/rows; sync /data/rows").then(() => true));

  async function deploy(name: string, storage: string): Promise<void> {
    const labels = { app: name };
    const volumeMounts = [{ name: "data", mountPath: "/data" }];
    const containers = [{ name, image: busyboxImage, command: ["sleep", "3600"], volumeMounts }];
    const claim = { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage } } };
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers } },
      volumeClaimTemplates: [{ metadata: { name: "data" }, spec: claim }],
    };
    const stdin = JSON.stringify({ apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name }, spec });
    await cluster.must(["apply", "-f", "-"], { stdin });
    await untilWrites(name);
  }

  async function problemWith(code: string) {
    const { problems } = JSON.parse((await cluster.cli(["status", "-o", "json"])).stdout) as {
      problems: RootCauseProblem[];
    };
    return withConsequences(problems).find((each) => each.code === code);
  }

  /** The problem's remedy ends with a command. */
  async function carryOut(code: string, provoke = async () => {}): Promise<void> {
    const problem = await eventually(`agent status reports ${code}`, () => provoke().then(() => problemWith(code)));
    const words = problem.remedy!.split(", run: agent ")[1]!.replaceAll("'", "").split(" ");
    expect(await cluster.cli(words)).toMatchObject({ code: 0 });
    await eventually(`${code} has ended`, async () => (await problemWith(code)) === undefined);
  }

  beforeAll(async () => {
    cluster = new Cluster(["--node-name", "m1", "--log-level", "warn", "--disable", "proxy,dns,ingress"]);
    const script = `truncate -s ${diskSize} $0; mkfs.ext4 -q -m0 $0; mount -o loop $0 $1`;
    await mustRun(["sh", "-ec", script, image, cluster.dataDirectory]);
    await cluster.start();
    await importBusybox(cluster);
    await deploy("db", "10Gi");
  }, timeoutMs);

  afterAll(async () => {
    await cluster.stop();
    await cluster.cli(["reset", "--yes", "--delete-volumes", "--data-dir", cluster.dataDirectory]);
    await mustRun(["umount", "--lazy", cluster.dataDirectory]);
    rmSync(cluster.dataDirectory, { recursive: true, force: true });
  }, timeoutMs);

  if (storageClassName) {
    test("a new claim allocates more than the pool has", async () => {
      await exec("db", "fallocate -l 2500M /data/large; rm /data/large");
    });

    test(
      "a read-only pool fails the check, and recovers once its pods are deleted",
      async () => {
        const script = "chattr +i pool.img; touch pool/lost; sync -f pool; chattr -i pool.img";
        await mustRun(["sh", "-c", script], { cwd: join(cluster.dataDirectory, "kubelet") });
        const check = await cluster.cli([
          "check",
          "--machine",
          "--without-container",
          "--data-dir",
          cluster.dataDirectory,
        ]);
        expect(check.stdout).toMatch(/FAILED +pool .*read-only/s);
        await carryOut("VolumePoolReadOnly");
        await untilWrites("db");
      },
      timeoutMs,
    );
  }

  test(
    "a writer whose file is deleted, as a rotated log can be, is stopped too",
    async () => {
      await deploy("rotated", "10Mi");
      await expect(exec("rotated", "exec > /data/log; rm /data/log; dd if=/dev/zero bs=1M")).rejects.toThrow();
      const events = () => cluster.must(["get", "events", "-A"]);
      await eventually("the writer is named", async () => /VolumeOverClaim.*data-rotated-0 asks/.test(await events()));
      expect(await events()).not.toContain("NodeHasDiskPressure");
      await untilWrites("db");
      await untilWrites("rotated");
    },
    timeoutMs,
  );

  test(
    "a runaway writer is stopped before it harms another pod, and starts again with a larger claim",
    async () => {
      await deploy("logs", "10Mi");
      const runAway = () => expect(exec("logs", "dd if=/dev/zero bs=1M >> /data/log")).rejects.toThrow();
      await runAway();
      await cluster.must(["delete", "pod", "db-0"]);
      await untilWrites("db");
      expect(await cluster.must(["get", "events", "-A"])).not.toContain("NodeHasDiskPressure");
      // The pod starts again if room returns, as when btrfs frees the previous test's file after the stop.
      await carryOut("VolumeOverClaim", async () => runAway());
      await untilWrites("logs");
    },
    timeoutMs,
  );
});
