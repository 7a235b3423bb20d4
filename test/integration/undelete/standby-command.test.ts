/** Which claims `agent volume restore --standby` fails over. */
import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { resourceReferences as resources } from "#api/client/index.ts";
import { isNodeReady, localVolumeNodeOf } from "#api/index.ts";
import { volumeReplications } from "#features/replication/api/index.ts";
import { claimOf, podOf, startSite } from "./harness.ts";

setDefaultTimeout(120_000);

test.each([
  ["ready", ["db", "wal"]],
  ["lost", ["db", "other", "wal"]],
])("from a node that is %s, it takes %p", async (state, expected) => {
  await using site = await startSite({ workers: 2 });
  const { cluster, client } = site;
  await site.must("label node m2 kubun.dev/keep-pods=true");
  await site.must("cordon m3");
  const pod = podOf("db");
  const volumes = [...pod.spec.volumes, { name: "wal", persistentVolumeClaim: { claimName: "wal" } }];
  const volumeMounts = ["data", "wal"].map((name) => ({ name, mountPath: `/${name}` }));
  const spec = { ...pod.spec, volumes, containers: [{ ...pod.spec.containers[0], volumeMounts }] };
  const objects = [claimOf("db", "replicated"), claimOf("wal", "replicated"), { ...pod, spec }];
  await site.until(() => cluster.apply(objects, { namespace: "shop" }));
  (await site.container("shop/db")).writeFile("/data/rows", "1,2,3");
  await site.fill("shop", claimOf("other", "replicated"), "4");
  await site.must("uncordon m3");
  await cluster.clock.advance("1m");
  if (state === "lost") {
    cluster.node("m2").kill();
    await site.until(async () => !isNodeReady(await client.get(resources.nodes, { name: "m2" })));
  }

  const output = await site.must("volume restore db -n shop --standby --force --yes -o json");
  const moved = (await site.volumes()).filter((each) => localVolumeNodeOf(each) === "m3");
  expect(moved.map((each) => each.spec.claimRef!.name).toSorted()).toEqual(expected);
  expect(JSON.parse(output).claims.toSorted()).toEqual(expected);
  expect(site.hasOnDisk("1,2,3", "m3")).toBe(true);
});

test("it names and takes the newest copy, even if a former standby has that", async () => {
  await using site = await startSite({ workers: 3 });
  const { cluster, client } = site;
  await site.fill("shop", claimOf("db", "replicated"), "old");
  await cluster.clock.advance("1m");
  const { metadata, spec, status } = (await client.list(volumeReplications, {})).items[0]!;
  const key = { name: metadata.name };
  const older = status!.standby!;
  await site.must(`label node ${spec.nodeName} kubun.dev/keep-pods=true`);
  cluster.node(older).kill();
  (await site.container("shop/db")).writeFile("/data/rows", "new");
  await cluster.clock.advance("5m");
  const newer = (await client.get(volumeReplications, key)).status!.standby!;
  cluster.node(spec.nodeName).kill();
  await site.until(async () => (await client.get(volumeReplications, key)).status!.phase === "Waiting");
  const patch = { status: { standby: older, formerStandby: newer } };
  await client.patch(volumeReplications, key, patch, { type: "merge", subresource: "status" });
  cluster.node(older).start();
  await site.until(async () => isNodeReady(await client.get(resources.nodes, { name: older })));

  // The node with that copy stops responding after the plan was made.
  let reads = 0;
  const before = ({ url }: Request) => {
    if (url.includes(`/nodes/${newer}/proxy/`) && ++reads > 1) throw new Error("no response");
  };
  expect((await site.run("volume restore db -n shop --standby --force --yes", { before })).code).not.toBe(0);
  expect([reads > 1, (await client.get(volumeReplications, key)).spec.promote]).toEqual([true, undefined]);

  const output = await site.must("volume restore db -n shop --standby --force --yes -o json");
  expect(newer).not.toBe(older);
  expect([JSON.parse(output).node, ...(await site.volumes()).map(localVolumeNodeOf)]).toEqual([newer, newer]);
});

test("it says that it has not compared the copy of a former standby that is down", async () => {
  await using site = await startSite({ workers: 3 });
  const { cluster, client } = site;
  await site.fill("shop", claimOf("db", "replicated"), "old");
  await cluster.clock.advance("1m");
  const { metadata, spec, status } = (await client.list(volumeReplications, {})).items[0]!;
  const key = { name: metadata.name };
  const former = ["m2", "m3", "m4"].find((each) => each !== spec.nodeName && each !== status!.standby)!;
  await site.must(`label node ${spec.nodeName} kubun.dev/keep-pods=true`);
  for (const each of [former, spec.nodeName]) cluster.node(each).kill();
  await site.until(async () => (await client.get(volumeReplications, key)).status!.phase === "Waiting");
  await client.patch(
    volumeReplications,
    key,
    { status: { formerStandby: former } },
    { type: "merge", subresource: "status" },
  );

  expect(await site.must("volume restore db -n shop --standby --force --dry-run")).toContain(
    `The former standby ${former} may have a newer copy, which cannot be read now.`,
  );
});

test("it takes the copy of a former standby, once that is started as the status says", async () => {
  await using site = await startSite({ workers: 4 });
  const { cluster, client } = site;
  await site.fill("shop", claimOf("db", "replicated"), "only copy");
  await cluster.clock.advance("1m");
  const { metadata, spec, status } = (await client.list(volumeReplications, {})).items[0]!;
  const key = { name: metadata.name };
  const holder = status!.standby!;
  const [standby, formerStandby] = ["m2", "m3", "m4", "m5"].filter((each) => ![spec.nodeName, holder].includes(each));
  for (const each of [holder, spec.nodeName]) cluster.node(each).kill();
  await site.until(async () => (await client.get(volumeReplications, key)).status!.phase === "Waiting");
  const patch = { status: { standby, formerStandby, otherFormerStandbys: [holder], copyTime: null } };
  await client.patch(volumeReplications, key, patch, { type: "merge", subresource: "status" });
  async function advice() {
    // The command compares the cluster's times with the machine's.
    using _now = spyOn(Date, "now").mockImplementation(() => cluster.clock.now().getTime());
    return /former\s+standby.*?start\s+it\s+first/s.exec((await site.run("status")).out)?.[0];
  }
  await cluster.clock.advance("2m");
  expect(await advice()).toContain(holder);

  cluster.node(holder).start();
  await cluster.clock.advance("1m");
  expect(await advice()).toBeUndefined();
  await site.must("volume restore db -n shop --standby --force --yes");
  expect((await site.volumes()).map(localVolumeNodeOf)).toEqual([holder]);
  expect(site.hasOnDisk("only copy", holder)).toBe(true);
});
