/** What keeps a preview from harming production on a small server: its disk, its store and its cloud's metadata. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";
import { buildImage, tarOf } from "../support/registry.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("a namespace on a small server", () => {
  let cluster: Cluster;
  const files = testDirectory();
  const compose = (name: string, ...words: string[]) =>
    cluster.cli(["compose", "-f", join(files, "compose.yaml"), "-p", name, ...words]);
  const reaches = async (name: string, url: string) =>
    (await compose(name, "exec", "-T", "web", "timeout", "2", "wget", "-qO-", url)).code === 0;
  const freeBytes = () => statfsSync(cluster.dataDirectory).bavail * 4096;

  beforeAll(async () => {
    cluster = new Cluster(["--eviction-hard", "nodefs.available<700Mi", "--store-quota", "16"]);
    await mustRun(["truncate", "-s", "1G", join(files, "disk")]);
    await mustRun(["mkfs.ext4", "-q", "-m0", join(files, "disk")]);
    await mustRun(["mount", "-o", "loop", join(files, "disk"), cluster.dataDirectory]);
    await cluster.start();
    await importBusybox(cluster);
    const command = ["sh", "-c", "echo ok > /tmp/index.html; exec httpd -f -h /tmp"];
    const web = { image: busyboxImage, init: true, command, volumes: ["data:/data"] };
    const file = { services: { web }, volumes: { data: {} }, networks: { default: { name: "backend" } } };
    writeFileSync(join(files, "compose.yaml"), JSON.stringify(file));
    for (const name of ["shop", "preview"]) expect(await compose(name, "up", "-d")).toMatchObject({ code: 0 });
  });

  afterAll(async () => {
    await cluster.stop();
    await cluster.cli(["reset", "--yes", "--delete-volumes", "--data-dir", cluster.dataDirectory]);
    await mustRun(["umount", "--lazy", cluster.dataDirectory]);
    rmSync(cluster.dataDirectory, { recursive: true, force: true });
  });

  test("reaches a named network only while it has the grant", async () => {
    await eventually("the shared network", () => reaches("preview", "http://shop-web-1"));
    await cluster.must(["label", "namespace", "preview", "network.compose.kubun.dev/backend-"]);
    await eventually("the closed network", async () => !(await reaches("preview", "http://web.shop")));
  });

  test("reaches the metadata service only while it has the grant", async () => {
    await mustRun(["ip", "address", "add", "169.254.169.254/32", "dev", "lo"]);
    using server = Bun.serve({ hostname: "169.254.169.254", port: 0, fetch: () => new Response("token") });
    await cluster.must(["label", "namespace", "shop", "kubun.dev/allow-cloud-metadata=true"]);
    await eventually("the metadata", () => reaches("shop", server.url.href));
    expect(await reaches("preview", server.url.href)).toBe(false);
    await mustRun(["ip", "address", "delete", "169.254.169.254/32", "dev", "lo"]);
  });

  test("cannot push an image that unpacks beyond the eviction threshold", async () => {
    const { config, layers } = buildImage([tarOf("head -c 300M /dev/zero > file")]);
    writeFileSync(join(files, "config"), config);
    writeFileSync(join(files, "layer"), layers[0]!.compressed);
    writeFileSync(
      join(files, "manifest.json"),
      JSON.stringify([{ Config: "config", RepoTags: ["x:1"], Layers: ["layer"] }]),
    );
    await mustRun(["tar", "-cf", join(files, "x.tar"), "-C", files, "manifest.json", "config", "layer"]);
    const before = freeBytes();
    const { stderr } = await cluster.cli(["image", "load", join(files, "x.tar"), "-n", "preview"]);
    expect(stderr).toContain("too little free space");
    expect(before - freeBytes()).toBeLessThan(20e6);
    expect(await cluster.must(["get", "events", "-A"])).not.toMatch(/Evict|NodeHasDiskPressure/);
  });

  test("is named by agent status when its volume fills the disk", async () => {
    const mebibytes = Math.floor(freeBytes() / 2 ** 20) - 730;
    await compose("preview", "exec", "-T", "web", "dd", "if=/dev/zero", "of=/data/x", "bs=1M", `count=${mebibytes}`);
    const isNamed = async () => /largest:\s+volume\s+preview\/data/.test((await cluster.cli(["status"])).stdout);
    await eventually("the largest volume", isNamed, 90_000);
  });

  test("cannot exceed its share of the store with concurrent writes", async () => {
    const object = { metadata: { namespace: "preview", generateName: "x" }, data: { a: "a".repeat(900_000) } };
    const writes = Array.from({ length: 60 }, () => cluster.client.create(resourceReferences.configMaps, object));
    expect((await Promise.allSettled(writes)).filter(({ status }) => status === "fulfilled").length).toBeWithin(1, 5);
  });

  test("cannot fill the store, and can still be removed", async () => {
    let count = 0;
    for (const bytes of [900_000, 100_000, 10_000, 1_000, 0]) {
      writeFileSync(join(files, "data"), "a".repeat(bytes));
      const create = () =>
        cluster.cli(["create", "configmap", `x${count++}`, "-n", "preview", "--from-file", join(files, "data")]);
      let result = await create();
      while (result.code === 0) result = await create();
      expect(result.stderr).toContain("its share of the store");
    }
    expect(await compose("preview", "down")).toMatchObject({ code: 0 });
  });

  test("evicts only its own pods when its volume keeps growing beyond the threshold", async () => {
    for (const name of ["greedy", "hiding"]) expect(await compose(name, "up", "-d")).toMatchObject({ code: 0 });
    const evictions = () => cluster.must(["get", "events", "-A", "--field-selector", "reason=Evicted"]);
    const grow = "for n in $(seq 20); do fallocate -l 20M /data/$n; sleep 1; done";
    await compose("greedy", "exec", "-T", "web", "sh", "-c", `fallocate -l 80M /data/x; ${grow}`);
    await eventually("the eviction", async () => (await evictions()).includes("greedy"));
    await eventually("the report", async () => (await cluster.cli(["status"])).stdout.includes("greedy/data"), 120_000);

    await compose("shop", "exec", "-T", "web", "fallocate", "-l", "1M", "/tmp/cache");
    const hide =
      "exec 3> /data/x; rm /data/x; for n in $(seq 20); do head -c 10000000 /dev/zero >&3; sleep 1; done; sleep 40";
    await compose("hiding", "exec", "-T", "web", "sh", "-c", hide);
    await eventually("the eviction for a deleted file", async () => (await evictions()).includes("hiding"));
    expect(await evictions()).not.toContain("shop");
    expect(await reaches("shop", "http://127.0.0.1")).toBe(true);
  });
});
