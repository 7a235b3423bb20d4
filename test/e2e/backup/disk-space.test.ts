/** A backup of a half-full node evicts no pod. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { Cluster, skipReason } from "../harness.ts";
import { importBusybox } from "../images.ts";
import { database, secret, shopFixtureOf, waitMs } from "./shop.ts";

const claim = "default/data-db-0";

describe.skipIf(cannotRun(skipReason))("a backup that does not fit above the eviction threshold", () => {
  let cluster: Cluster;
  let outside: string;
  const nodes: Record<string, Cluster> = {};
  const { agent, apply, pathOf, takesOrders, volume } = shopFixtureOf(nodes);

  beforeAll(async () => {
    outside = mkdtempSync(join(tmpdir(), "kubun-outside-"));
    const flags = ["--node-name", "m1", "--log-level", "warn", "--disable", "proxy,dns,ingress"];
    nodes["m1"] = cluster = new Cluster([...flags, "--eviction-hard", "nodefs.available<40%"]);
    const image = join(outside, "disk.img");
    await mustRun(["truncate", "-s", "1G", image]);
    await mustRun(["mkfs.ext4", "-q", "-m0", image]);
    await mustRun(["mount", "-o", "loop", image, cluster.dataDirectory]);
    await cluster.start();
    await importBusybox(cluster);
    await apply(secret);
    await apply(database("db", { node: "m1" }));
    // A second copy of this file leaves 30 % free: less than the threshold, and more than the default.
    const path = pathOf(await takesOrders(claim));
    const { bavail, blocks, bsize } = statfsSync(path);
    const mebibytes = Math.round(((bavail - 0.3 * blocks) * bsize) / 2 / 2 ** 20);
    await mustRun(["dd", "if=/dev/urandom", `of=${join(path, "large")}`, "bs=1M", `count=${mebibytes}`]);
    writeFileSync(join(outside, "key"), "correct horse");
  });

  afterAll(async () => {
    await cluster.stop();
    await cluster.cli(["reset", "--yes", "--delete-volumes", "--data-dir", cluster.dataDirectory]);
    await mustRun(["umount", "--lazy", cluster.dataDirectory]);
    for (const path of [cluster.dataDirectory, outside]) rmSync(path, { recursive: true, force: true });
  });

  async function expectRefusal(directory: string, complaint: string): Promise<void> {
    const words = ["backup", "create", "--to", `node:m1:${directory}`, "--password-file", join(outside, "key")];
    const { code, stderr } = await cluster.cli(words);
    expect(await agent("events", "-A")).not.toMatch(/Evict|NodeHasDiskPressure/);
    expect([code, stderr]).toEqual([1, expect.stringMatching(`${complaint}.*so that no pod is evicted`)]);
  }

  test("discards its temporary copy", async () => {
    await expectRefusal(join(outside, "backups"), "too little free space for a copy");
    await takesOrders(claim, 1);
  });

  test("stops writing to a target on the same disk", async () => {
    await agent("scale", "statefulset", "db", "--replicas=0");
    await cluster.must(["wait", "--for=delete", "pod/db-0", "--timeout=120s"]);
    const path = pathOf(await volume(claim));
    // Only an idle volume is read in place, which makes restic fill the disk.
    const changedMs = () => Math.max(...["", ...readdirSync(path)].map((name) => statSync(join(path, name)).ctimeMs));
    await eventually("the volume is at rest", async () => Date.now() - changedMs() > 11_000, waitMs, 500);
    await expectRefusal(join(cluster.dataDirectory, "target"), "the repository m1 .* has too little free space");
  });

  test("names a host path that cannot fit, and writes none of it", async () => {
    const media = join(outside, "media");
    mkdirSync(media);
    await mustRun(["fallocate", "-l", "1G", join(media, "film")]);
    await agent("volume", "exclude", claim);
    await agent("volume", "include", `m1:${media}`);
    const to = `node:m1:${join(cluster.dataDirectory, "second")}`;
    // The aborted backup's packs take the disk to the threshold.
    rmSync(join(cluster.dataDirectory, "target"), { recursive: true });
    const backUp = () => cluster.cli(["backup", "create", "--to", to, "--password-file", join(outside, "key")]);
    expect(await backUp()).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`m1:${media} was not saved: it needs up to 1.07 GB, but ${to} has room for`),
    });
    expect(readdirSync(join(cluster.dataDirectory, "second"))).toEqual(["_cluster"]);

    // Zeros take no room in a repository.
    await agent("volume", "include", `m1:${media}`, "--ignore-size");
    expect(await backUp()).toMatchObject({ code: 0 });
  });
});
