/** Damage for which a node has no repair source. */
import { expect, test } from "bun:test";
import * as fs from "node:fs";
import { damages } from "../../support/damage.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { skipReason } from "../harness.ts";
import { Site } from "./site.ts";

test.skipIf(cannotRun(skipReason))(
  "an empty directory in place of a volume is neither mounted nor backed up, and a restore brings the files back",
  async () => {
    await using site = new Site(1);
    await site.start();
    expect(await site.backUp()).toBeUndefined();
    await site.must("stop");
    const [volume = ""] = fs.globSync(site.pathOf("kubelet/volumes/pvc-*"));
    fs.rmSync(volume, { recursive: true });
    fs.mkdirSync(volume);

    await site.victim.start();
    await eventually("Missing", async () => (await site.must("volume", "list")).includes("Missing"));
    expect(await site.backUp()).toContain("data-db-0");
    expect(site.countWriters()).toBe(0);
    await site.must("volume", "restore", "data-db-0", "--yes");
    await site.expectData();
  },
);

test.skipIf(cannotRun(skipReason))(
  "a single server names a CA key without a good copy, and its remedy keeps the data",
  async () => {
    await using site = new Site(1);
    await site.start();
    await site.must("stop");
    const key = site.pathOf("pki/ca.key");
    for (const path of [key, `${key}.mirror`]) damages.flipped(path);
    await expect(site.victim.start()).rejects.toThrow(/ca\.key\s+is\s+damaged[^]*"rm\s+\S+ca\.key"/);

    fs.rmSync(key);
    await site.victim.start();
    await site.expectData();
    expect(JSON.stringify(await site.problems())).toContain("lost ca.key; workers and users need new credentials");
  },
);

test.skipIf(cannotRun(skipReason))(
  "a single server names its own key without a good copy, and its remedy keeps the data",
  async () => {
    await using site = new Site(1);
    await site.start();
    await site.must("stop");
    const key = site.pathOf("pki/node.key");
    for (const path of [key, `${key}.mirror`]) damages.flipped(path);
    await expect(site.victim.start()).rejects.toThrow(/node\.key\s+is\s+damaged[^]*"rm\s+\S+node\.key"/);

    fs.rmSync(key);
    await site.victim.start();
    await site.expectData();
  },
);

test.skipIf(cannotRun(skipReason))(
  "a worker names its key without a good copy, and its remedy lets it rejoin",
  async () => {
    await using site = new Site(2);
    await site.start("worker");
    const worker = site.nodes[1]!;
    await worker.stop();
    const key = `${worker.dataDirectory}/pki/kubelet.key`;
    for (const path of [key, `${key}.mirror`]) damages.truncated(path);
    await expect(worker.start()).rejects.toThrow(/kubelet\.key\s+is\s+damaged[^]*"agent\s+member\s+remove\s+m2"/);

    await site.must("member", "remove", "m2", "--yes");
    await site.victim.must(["delete", "node", "m2"]);
    await site.join(worker, "worker");
    await site.victim.must(["wait", "--for=condition=Ready", "--timeout=90s", "node/m2"]);
  },
);
