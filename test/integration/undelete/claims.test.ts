import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { describeReplacedFiles, resourceReferences as resources } from "#api/client/index.ts";
import { deletedClaims, formatTime, isNodeReady, localDirectoryOf, rewindsOf, volumeRecordOf } from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import { volumeReplications } from "#features/replication/api/index.ts";
import { replicationProblems } from "#features/replication/problems/index.ts";
import { readVolumes } from "#features/volumes/cli/directories.ts";
import { localVolumeProblems } from "#features/volumes/problems/index.ts";
import { systemIoDefaults } from "#cli/system/process-io.ts";
import { VolumeInventory } from "#node/kubelet/storage/inventory.ts";
import { LocalVolumes } from "#node/kubelet/storage/local-volumes.ts";
import { claimOf, type Site, startSite, statefulSet } from "./harness.ts";

setDefaultTimeout(120_000);
afterEach(() => mock.restore());

async function problemsOf({ client, cluster }: Site): Promise<readonly string[]> {
  const context = { nowMs: cluster.clock.now().getTime(), isOverdue: () => true };
  const state = await readVolumes(client);
  const found = [localVolumeProblems, replicationProblems].flatMap((rule) => [...rule(state, context as never)]);
  return found.map(({ code }) => code);
}

const callerOf = ({ client }: Site) => ({ client, world: systemIoDefaults });

const mark = (site: Site, name: string, deletedAt: string) =>
  site.until(() => callKubelet(callerOf(site), "m2", kubeletRoutes.labelVolume, { name, deletedAt }));

async function stopNode(site: Site, name: string): Promise<void> {
  site.cluster.node(name).kill();
  await site.until(async () => !isNodeReady(await site.client.get(resources.nodes, { name })));
}

/** Replaces the files of the claim `db` with an empty volume, as any restore does, and fills that. */
async function setAside(site: Site, rows: string): Promise<void> {
  await site.must("volume restore db -n shop --empty --force --yes");
  await site.fill("shop", claimOf("db"), rows);
}

test("a deleted claim's files are kept and described, and one command brings the claim back", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "1,2,3");
  const { errors } = await site.deleteClaim("db");
  expect(errors).toMatch(/^To undo this until .*\n {2}agent undelete pvc db -n shop\n$/);
  await site.untilMarked();
  expect(await problemsOf(site)).toEqual([]);
  expect(await site.must("volume list")).toMatch(/shop\/db +Deleted/);
  const [{ deletionTime, expirationTime, ...row }] = JSON.parse(await site.must("undelete -o json"));
  expect(row).toMatchObject({ kind: "PersistentVolumeClaim", namespace: "shop", name: "db", state: "Kept" });
  expect((Date.parse(expirationTime) - Date.parse(deletionTime)) / 86_400_000).toBeCloseTo(7);

  await site.must("undelete pvc db -n shop --dry-run");
  expect(await site.volumes()).toEqual([]);
  expect(await site.must("undelete pvc db -n shop")).toBe("persistentvolumeclaim/db is back, with its files\n");
  expect((await site.directories())[0]!.deletedAt).toBeUndefined();
  const claim = await site.client.get(resources.persistentVolumeClaims, { namespace: "shop", name: "db" });
  expect(claim.metadata.labels).toEqual({ team: "shop" });
  expect(await site.readClaim("db")).toBe("1,2,3");
  await site.until(async () => (await site.records()).length === 0);
  expect(await site.must("undelete pvc db -n shop")).toContain("is back already");

  expect((await site.deleteClaim("db")).errors).toContain("agent undelete pvc db");
  await site.must("undelete pvc/db -n shop");
  expect(await site.readClaim("db")).toBe("1,2,3");
});

test("set-aside files never expire while their claim exists, come back with it, and expire after it", async () => {
  await using site = await startSite();
  await site.setRetention("2m");
  await site.fill("shop", claimOf("db"), "old");
  await setAside(site, "new");
  await site.deleteClaim("db");
  await site.untilMarked();
  expect((await site.must("volume list")).match(/Deleted/g)).toHaveLength(2);
  expect(await problemsOf(site)).toEqual([]);

  await site.must("undelete pvc db -n shop");
  await site.cluster.clock.advance("3m");
  expect((await site.directories()).map(({ deletedAt }) => deletedAt)).toEqual([undefined, undefined]);
  expect(await site.must("volume list")).toContain("SetAside");
  expect(await site.readClaim("db")).toBe("new");

  await site.deleteClaim("db");
  await site.cluster.clock.advance("100s");
  expect([site.hasOnDisk("old"), site.hasOnDisk("new")]).toEqual([true, true]);
  await site.until(async () => (await site.records()).length === 0);
  expect([site.hasOnDisk("old"), site.hasOnDisk("new")]).toEqual([false, false]);
  expect((await site.run("undelete pvc db -n shop")).errors).toContain("no files are kept");
});

test("a claim that its StatefulSet has created again gets the deleted files only when they are named", async () => {
  await using site = await startSite();
  await site.until(() => site.cluster.apply(statefulSet, { namespace: "shop" }));
  const first = await site.container("shop/db-0");
  first.writeFile("/data/rows", "old");
  await site.must("scale sts db -n shop --replicas 0");
  await site.must("delete pvc data-db-0 -n shop");
  await site.must("scale sts db -n shop --replicas 1");
  (await site.container("shop/db-0")).writeFile("/data/rows", "new");
  await site.until(async () => (await site.directories()).length === 2);

  const { code, errors } = await site.run("undelete pvc data-db-0 -n shop --yes");
  expect(code).toBe(1);
  await site.must(`${/"agent (undelete [^"]+)"/.exec(errors)![1]} --yes`);
  await site.until(async () => (await site.rowsOf("shop/db-0")) === "old");
  await site.until(async () => (await site.records()).length === 0);
  expect(await site.must("volume list")).toContain("SetAside");
  expect(site.hasOnDisk("new")).toBe(true);
});

test("a restore that cannot stop its pod is a problem until the policy is removed", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "old");
  const common = { apiVersion: "admissionregistration.k8s.io/v1", metadata: { name: "keep" } };
  const resourceRules = [{ apiGroups: [""], apiVersions: ["v1"], operations: ["DELETE"], resources: ["pods"] }];
  const policy = { matchConstraints: { resourceRules }, validations: [{ expression: "false" }] };
  const binding = { policyName: "keep", validationActions: ["Deny"] };
  await site.until(() =>
    site.cluster.apply([
      { ...common, kind: "ValidatingAdmissionPolicy", spec: policy },
      { ...common, kind: "ValidatingAdmissionPolicyBinding", spec: binding },
    ]),
  );
  await site.cluster.clock.advance("5s");
  expect((await site.run("volume restore db -n shop --empty --force --yes")).code).toBe(1);
  await site.cluster.clock.advance("11m");
  expect(await problemsOf(site)).toEqual(["VolumeSwitchStalled"]);
  await site.must("delete validatingadmissionpolicybinding keep");
  await site.until(async () => (await problemsOf(site)).length === 0, "20m");
  await site.until(() => site.running.size === 0);
});

test("a replicated claim comes back replicated", async () => {
  await using site = await startSite({ workers: 2 });
  await site.fill("shop", claimOf("db", "replicated"), "1,2,3");
  const isCopied = async () => (await site.client.list(volumeReplications, {})).items[0]?.status?.phase === "Current";
  await site.until(isCopied);
  const { current } = volumeRecordOf((await site.volumes())[0]!);
  await site.deleteClaim("db");
  await site.untilMarked(current.split("/")[0]);
  await site.until(async () => (await site.client.list(volumeReplications, {})).items.length === 0);
  await site.cluster.clock.advance("2m");
  expect(await problemsOf(site)).toEqual([]);

  await site.must("undelete pvc db -n shop");
  expect(await site.readClaim("db")).toBe("1,2,3");
  expect(volumeRecordOf((await site.volumes())[0]!).current).toBe(current);
  await site.until(isCopied);
});

test("a replicated claim that is deleted after its node was lost comes back from its standby", async () => {
  await using site = await startSite({ workers: 2 });
  await site.fill("shop", claimOf("db", "replicated"), "1,2,3");
  await site.cluster.clock.advance("1m");
  await site.must("delete pod db -n shop");
  // Without a fence, nothing fails over.
  const { nodeName } = (await site.client.list(volumeReplications, {})).items[0]!.spec;
  await site.must(`label node ${nodeName} kubun.dev/keep-pods=true`);
  await stopNode(site, nodeName);
  await site.must(`delete node ${nodeName}`);
  await site.must("delete pvc db -n shop");
  await site.cluster.clock.advance("5m");

  await site.must("undelete pvc db -n shop");
  expect(await site.readClaim("db")).toBe("1,2,3");
  const claim = () => site.client.get(resources.persistentVolumeClaims, { namespace: "shop", name: "db" });
  await site.until(async () => rewindsOf(await claim()).length === 1);
});

/** Creates the replicated claim `db`, and damages its files on the primary once the standby has them. */
async function damagePrimary(site: Site) {
  await site.fill("shop", claimOf("db", "replicated"), "1,2,3");
  await site.cluster.clock.advance("1m");
  const { spec, status } = (await site.client.list(volumeReplications, {})).items[0]!;
  await site.damage("1,2,3", spec.nodeName);
  await site.until(async () => (await site.directories(spec.nodeName)).some(({ damage }) => damage));
  return { primary: spec.nodeName, standby: status!.standby! };
}

test("a replicated claim that is deleted with damaged files comes back from its standby, and keeps them", async () => {
  await using site = await startSite({ workers: 2 });
  const { primary, standby } = await damagePrimary(site);
  const damaged = volumeRecordOf((await site.volumes())[0]!).current;
  await site.deleteClaim("db");
  await site.cluster.clock.advance("5m");

  await site.must("undelete pvc db -n shop");
  const { current, former } = volumeRecordOf((await site.volumes())[0]!);
  expect(current).toStartWith(`${standby}/`);
  expect(former).toMatchObject([{ location: damaged, mayBeNewer: true }]);
  expect([await site.readClaim("db"), site.hasOnDisk("1,2,3", primary)]).toEqual(["1,2,3", true]);
});

test("a restore over damaged files counts them as lost, so that the standby's copy is set aside", async () => {
  await using site = await startSite({ workers: 2 });
  await damagePrimary(site);
  const replaced = await describeReplacedFiles(site.client, (await site.volumes())[0]!, { nowMs: 0 });
  expect(replaced.mayBeNewer).toBe(true);
});

test.each(["is damaged too", "is removed", "stays down"])(
  "the deletion of a damaged volume ends if its standby %s",
  async (event) => {
    await using site = await startSite({ workers: 2 });
    await site.setRetention("2m");
    const { standby } = await damagePrimary(site);
    await (event === "is damaged too" ? site.damage("1,2,3", standby) : stopNode(site, standby));
    if (event === "is removed") await site.must(`delete node ${standby}`);
    await site.deleteClaim("db");
    expect(await site.records()).toHaveLength(1);
  },
);

/** Deletes the replicated claim `db`, or its namespace, while both its primary and its standby are down. */
async function deleteWithBothDown(site: Site, what = "pvc db -n shop") {
  await site.fill("shop", claimOf("db", "replicated"), "1,2,3");
  await site.cluster.clock.advance("1m");
  await site.must("delete pod db -n shop");
  const { spec, status } = (await site.client.list(volumeReplications, {})).items[0]!;
  for (const name of [status!.standby!, spec.nodeName]) await stopNode(site, name);
  await site.must(`delete ${what}`);
  await site.cluster.clock.advance("10m");
  return { primary: spec.nodeName, standby: status!.standby! };
}

test("a replicated claim whose files are lost waits for a standby that is down", async () => {
  await using site = await startSite({ workers: 2 });
  const { primary, standby } = await deleteWithBothDown(site);
  await site.must(`delete node ${primary}`);
  expect(await problemsOf(site)).toEqual(["DeletedVolumeAwaitsStandby"]);
  expect(await site.must("undelete")).toMatch(/pvc\/db +AwaitsStandby/);

  site.cluster.node(standby).start();
  await site.cluster.clock.advance("5m");
  expect(await problemsOf(site)).toEqual([]);
  await site.must("undelete pvc db -n shop");
  expect(await site.readClaim("db")).toBe("1,2,3");
});

test.each(["pvc db -n shop", "namespace shop"])(
  "%s comes back while its volume waits for its standby",
  async (what) => {
    await using site = await startSite({ workers: 2 });
    const { primary, standby } = await deleteWithBothDown(site, what);
    await site.must(`delete node ${primary}`);
    expect(await site.run(`undelete ${what}`)).toMatchObject({ code: 0, errors: expect.stringContaining("standby") });
    site.cluster.node(standby).start();
    await site.cluster.clock.advance("5m");
    expect(await problemsOf(site)).toEqual(["VolumeNodeLostWithStandby"]);
    await site.must("volume restore db -n shop --standby --yes");
    expect(await site.readClaim("db")).toBe("1,2,3");
  },
);

test.each(["pvc shop/db", "namespace shop"])("%s is erased while its volume waits for its standby", async (what) => {
  await using site = await startSite({ workers: 2 });
  const { primary, standby } = await deleteWithBothDown(site, what.replace("shop/db", "db -n shop"));
  expect((await site.run(`erase ${what} --yes`)).out).toContain(`except for its files on ${primary}`);
  for (const name of [primary, standby]) site.cluster.node(name).start();
  await site.until(() => [primary, standby].every((name) => !site.hasOnDisk("1,2,3", name)));
});

test.each(["its own files return", "the standby is removed", "its files would have expired"])(
  "a deleted claim stops waiting for its standby when %s",
  async (event) => {
    await using site = await startSite({ workers: 2 });
    await site.setRetention("20m");
    const { primary, standby } = await deleteWithBothDown(site);
    expect(await site.volumes()).toHaveLength(1);
    if (event === "its own files return") site.cluster.node(primary).start();
    else if (event === "the standby is removed") await site.must(`delete node ${standby}`);
    else await site.cluster.clock.advance("10m");
    await site.until(async () => (await site.volumes()).length === 0, "30s");
    expect(JSON.stringify(await site.records())).not.toContain("no-standby-copy");
  },
);

test("the labels of a claim that was brought back still name the volume that a restored cluster knows", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "1,2,3");
  const [original] = await site.volumes();
  await site.deleteClaim("db");
  await site.must("undelete pvc db -n shop");
  await setAside(site, "later");
  await site.until(async () => (await site.directories()).length === 2);
  await site.cluster.clock.advance("1m");
  expect((await site.directories()).map(({ volumeUid }) => volumeUid)).toEqual(Array(2).fill(original!.metadata.uid));
});

test("files that were brought back do not expire, even if the store still has their mark", async () => {
  await using site = await startSite();
  await site.setRetention("2m");
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.deleteClaim("db");
  await site.untilMarked();
  spyOn(VolumeInventory.prototype, "publish").mockResolvedValue(undefined);
  spyOn(VolumeInventory.prototype, "refresh").mockResolvedValue(undefined);
  await mark(site, (await site.directories())[0]!.name, "");
  await site.until(async () => (await site.records()).length === 0);
  expect(site.hasOnDisk("1,2,3")).toBe(true);
});

test("a retained volume that is older than its namespace, and not local, comes back", async () => {
  await using site = await startSite();
  const {
    accessModes,
    resources: { requests: capacity },
  } = claimOf("db").spec;
  const spec = { accessModes, capacity, storageClassName: "", nfs: { server: "nas", path: "/db" } };
  await site.until(() =>
    site.cluster.apply({ apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "nas" }, spec }),
  );
  await site.cluster.clock.advance("1m");
  await site.addNamespace("later");
  await site.until(() => site.cluster.apply(claimOf("db", ""), { namespace: "later" }));
  await site.until(async () => (await site.volumes())[0]!.status?.phase === "Bound");
  await site.cluster.clock.advance("2m");
  await site.must("delete pvc db -n later");
  await site.must("undelete pvc db -n later");
  expect((await site.volumes())[0]!.status?.phase).toBe("Bound");

  await site.must("delete namespace later");
  await site.addNamespace("later");
  expect(await site.run("undelete pvc db -n later")).toMatchObject({
    code: 1,
    errors: expect.stringContaining("earlier namespace"),
  });
});

test("a claim is deleted and brought back while its node is down", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.must("delete pod db -n shop");
  await stopNode(site, "m2");
  await site.must("delete pvc db -n shop");
  const { code, errors } = await site.run("undelete pvc db -n shop");
  expect([code, errors]).toEqual([0, "Warning: its files are on the node m2, which is not ready\n"]);
  site.cluster.node("m2").start();
  expect(await site.readClaim("db")).toBe("1,2,3");
});

test("files that expire while their node is down are never unknown, and are erased when it returns", async () => {
  await using site = await startSite();
  await site.setRetention("1m");
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.must("delete pod db -n shop");
  await stopNode(site, "m2");
  await site.must("delete pvc db -n shop");
  await site.until(async () => (await site.records())[0]?.metadata.deletionTimestamp);
  expect(await problemsOf(site)).toEqual([]);
  expect((await site.run("undelete pvc db -n shop")).errors).toContain("its files have expired");
  site.cluster.node("m2").start();
  await site.until(async () => (await site.records()).length === 0);
  expect(site.hasOnDisk("1,2,3")).toBe(false);
});

test("a kubelet that cannot mark directories still keeps, returns and erases them", async () => {
  spyOn(LocalVolumes.prototype, "label").mockRejectedValue(new Error("404 page not found"));
  await using site = await startSite();
  await site.setRetention("1m");
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.deleteClaim("db");
  await site.cluster.clock.advance("20s");
  expect(await site.must("volume list")).toMatch(/shop\/db +Deleted/);
  expect(await problemsOf(site)).toEqual([]);
  await site.must("undelete pvc db -n shop");
  expect(await site.readClaim("db")).toBe("1,2,3");

  await site.deleteClaim("db");
  await site.until(() => !site.hasOnDisk("1,2,3"), "90s");
});

test("after a restore of the cluster, a volume's files lose their mark, and only unlisted ones expire", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("gone"), "unlisted");
  await site.deleteClaim("gone");
  await site.untilMarked();
  const [{ metadata, spec }] = (await site.records()) as [Awaited<ReturnType<Site["records"]>>[number]];
  await site.client.patch(deletedClaims, metadata, { spec: { directories: [] } }, { type: "merge" });
  await site.until(async () => (await site.records()).length === 0);
  expect(await problemsOf(site)).toEqual([]);
  await site.fill("shop", claimOf("db"), "bound");
  await site.must("delete pod db -n shop");

  const expired = formatTime(site.cluster.clock.now().getTime() - 7 * 86_400_000 + 30_000);
  await mark(site, localDirectoryOf((await site.volumes())[0]!), expired);
  await mark(site, localDirectoryOf(spec.volume), expired);
  await site.cluster.clock.advance("10s");
  expect(site.hasOnDisk("unlisted")).toBe(true);
  await site.until(() => !site.hasOnDisk("unlisted"));
  expect((await site.directories()).filter(({ deletedAt }) => deletedAt)).toEqual([]);
  expect(await site.readClaim("db")).toBe("bound");
});

test("files that a restored cluster takes for deleted are not erased, if they were brought back since", async () => {
  await using site = await startSite();
  await site.setRetention("1m");
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.deleteClaim("db");
  const [location] = await site.until(async () =>
    (await site.records())[0]?.status?.marked?.filter(Boolean).at(0)?.split(","),
  );
  await mark(site, location!.split("/")[1]!, "");
  await site.until(async () => (await site.records()).length === 0);
  expect(site.hasOnDisk("1,2,3")).toBe(true);
  expect(await problemsOf(site)).toEqual(["VolumeUnknown"]);
});

test("undelete says that files are gone, also if the node frees them at the last moment", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.deleteClaim("db");
  await site.untilMarked();
  const { name } = (await site.directories())[0]!;
  const free = () => callKubelet(callerOf(site), "m2", kubeletRoutes.removeDirectory("localVolumes"), { name });
  const raced = await site.run("undelete pvc db -n shop", {
    async before({ url }) {
      if (url.includes("/label")) await free();
    },
  });
  const repeated = await site.run("undelete pvc db -n shop");
  for (const { code, errors } of [raced, repeated])
    expect([code, errors]).toEqual([1, expect.stringContaining("its files are no longer on the node m2")]);
  expect(await site.volumes()).toEqual([]);
  expect(await site.must("undelete")).toMatch(/pvc\/db +Gone/);
});

test("an administrator can erase at once, or turn retention off", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("a"), "erased");
  expect((await site.run("erase pvc a -n shop --yes")).errors).toContain("nothing of a deleted claim a");
  await site.deleteClaim("a");
  expect((await site.run("erase pvc a -n shop")).code).toBe(1);
  expect(site.hasOnDisk("erased")).toBe(true);
  await site.must("erase pvc a -n shop --yes");
  expect(site.hasOnDisk("erased")).toBe(false);

  await expect(site.setRetention("7days")).rejects.toThrow("must be off, or a time");
  await site.setRetention("off");
  await site.fill("shop", claimOf("db"), "old");
  await setAside(site, "new");
  expect((await site.deleteClaim("db")).errors).toBe("");
  await site.until(() => !site.hasOnDisk("old") && !site.hasOnDisk("new"), "10s");
});

test("erase also erases the files that an interrupted undelete has left unmarked", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "1,2,3");
  await site.deleteClaim("db");
  await site.until(async () => (await site.records())[0]?.status?.marked?.length);
  await mark(site, (await site.directories())[0]!.name, "");
  await site.must("erase pvc db -n shop --yes");
  expect(site.hasOnDisk("1,2,3")).toBe(false);
});

test("files that cannot be erased are a problem until the cause is fixed", async () => {
  await using site = await startSite();
  await site.setRetention("off");
  await site.fill("shop", claimOf("db"), "1,2,3");
  const remove = spyOn(LocalVolumes.prototype, "remove").mockRejectedValue(new Error("read-only file system"));
  await site.deleteClaim("db");
  await site.until(async () => (await problemsOf(site)).includes("DeletedFilesNotErased"));
  remove.mockRestore();
  await site.until(async () => (await problemsOf(site)).length === 0);
  expect(site.hasOnDisk("1,2,3")).toBe(false);
});

test("a claim whose volume is retained comes back too", async () => {
  await using site = await startSite();
  await site.fill("shop", claimOf("db"), "1,2,3");
  const { name } = (await site.volumes())[0]!.metadata;
  await site.must(`patch pv ${name} -p {"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`);
  await site.must("delete pod/db pvc/db -n shop");
  await site.must("undelete pvc db -n shop");
  expect(await site.readClaim("db")).toBe("1,2,3");
});
