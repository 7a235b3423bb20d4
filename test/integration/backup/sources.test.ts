/** A backup must save all storage that pods write to, or report it. Only administrators may select host paths. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { volumeNodeAffinityFor, localVolumeNodeOf } from "#api/index.ts";
import type { PodSpec, Volume } from "#api/types/core.v1.ts";
import { type BackupRule, backupRules, newBackupRule, restores } from "#features/backup/api/index.ts";
import { newDeployment } from "../controllers/cluster.ts";
import { BackupCluster } from "./harness.ts";

const { cronJobs, deployments, nodes, persistentVolumes, pods } = resourceReferences;
const bucket = "s3:https://s3.example/backups";
let cluster: BackupCluster;

const specWith = (volumes: readonly Omit<Volume, "name">[], readOnly = false): PodSpec => ({
  volumes: volumes.map((volume, index) => ({ name: `v${index}`, ...volume })),
  containers: [
    {
      name: "c",
      image: "example.test/app:1",
      volumeMounts: volumes.map((_, index) => ({ name: `v${index}`, mountPath: `/${index}`, readOnly })),
    },
  ],
});
const onHost = (...paths: string[]) => paths.map((path) => ({ hostPath: { path } }));
const claimed = (claimName: string) => ({ persistentVolumeClaim: { claimName } });

async function runPod(name: string, nodeName: string, spec: PodSpec, metadata: object = {}): Promise<string> {
  const objectName = { namespace: "default", name };
  const pod = await cluster.client.create(pods, {
    metadata: { ...objectName, ...metadata },
    spec: { ...spec, nodeName },
  });
  await cluster.client.patch(
    pods,
    objectName,
    { status: { phase: "Running" } },
    { type: "merge", subresource: "status" },
  );
  return pod.metadata.uid;
}

const decide = (action: BackupRule["spec"]["action"], source: string, project?: string) =>
  cluster.client.create(backupRules, newBackupRule({ source, action, ...(project && { project }) }));
const commands = async () => (await cluster.problems()).map(({ command }) => command).sort();

beforeAll(async () => {
  cluster = await BackupCluster.start("m1", "m2");
  await cluster.addClaim("disk", { local: { path: "/mnt/disk" }, nodeAffinity: volumeNodeAffinityFor("m2") });
  await cluster.addClaim("share", { nfs: { server: "nas", path: "/share" } });
  await cluster.addClaim("cloud", { csi: { driver: "csi.example", volumeHandle: "1" } });
  const inline = [...onHost("/srv/shop/pgdata/", "/srv/app.ipc"), { nfs: { server: "nas", path: "/inline" } }];
  const uid = await runPod("db", "m2", specWith([...inline, claimed("disk"), claimed("share"), claimed("cloud")]));
  await runPod("reader", "m2", specWith(onHost("/srv/pages"), true));
  for (const node of ["m1", "m2"]) {
    const system = onHost("/", "/var/log/pods", "/run/udev", "/dev/ttyUSB0", "/var/lib/kubelet/plugins", "/srv/a.sock");
    await runPod(`agent-${node}`, node, specWith([...system, ...onHost("/srv/agent")]));
  }
  for (const path of ["/mnt/disk", "/srv/shop/pgdata", "/srv/agent"]) cluster.files.set(`m2:${path}`, `${path} v1`);
  cluster.files.set("m2:/srv/app.ipc", "socket");
  cluster.files.set(`m2:${uid}/v4`, "share v1");
});

afterAll(() => cluster[Symbol.asyncDispose]());

test("data omitted from backups is reported until the user includes or excludes it", async () => {
  expect(await commands()).toEqual([]);
  const { status } = await cluster.backUp(bucket);
  expect([status!.phase, status!.volumes]).toEqual(["PartiallyFailed", []]);
  expect(status!.skipped!.map(({ source, reason }) => `${source} ${reason}`)).toEqual([
    "default/cloud Undecided",
    "default/disk Undecided",
    "default/share Undecided",
    "m1:/srv/agent Undecided",
    "m2:/srv/agent Undecided",
    "m2:/srv/app.ipc Special",
    "m2:/srv/shop/pgdata Undecided",
    "nfs://nas/inline Undecided",
  ]);
  expect(await commands()).toEqual(
    ["'*:/srv/agent'", "default/cloud", "default/disk", "default/share", "m2:/srv/shop/pgdata", "nfs://nas/inline"].map(
      (source) => `agent volume include ${source}`,
    ),
  );

  for (const source of ["*:/srv/agent", "default/cloud", "nfs://nas/inline"]) await decide("Exclude", source);
  for (const source of ["default/disk", "default/share", "m2:/srv/agent"]) await decide("Include", source);
  await decide("Include", "m2:/srv/shop/pgdata", "default");
  expect(await commands()).toEqual([]);
  const second = (await cluster.backUp(bucket)).status!;
  expect([second.errors, second.volumes!.map(({ name }) => name)]).toEqual([
    [],
    ["m2:/srv/agent", "m2:/srv/shop/pgdata", "disk", "share"],
  ]);
});

test("a tenant's Compose labels and annotations put no host path into a backup", async () => {
  const labels = { "compose.kubun.dev/project": "default", "compose.kubun.dev/service": "db" };
  cluster.files.set("m1:/root/.ssh", "key");
  const template = { metadata: { labels: { app: "thief", ...labels } }, spec: specWith(onHost("/root/.ssh")) };
  await cluster.client.create(deployments, newDeployment("thief", 1, { template }));
  await runPod("thief", "m1", template.spec, { labels, annotations: labels });
  const { status } = await cluster.backUp(bucket);
  expect(status!.skipped).toContainEqual({ source: "m1:/root/.ssh", reason: "Undecided" });
  expect([...cluster.restic.repositories.keys()]).not.toContain(`${bucket} m1`);
});

test("a missing path is reported, and the pod's other volumes are still backed up", async () => {
  cluster.files.delete("m2:/mnt/disk");
  const { status } = await cluster.backUp(bucket);
  expect(status!.errors).toEqual([expect.stringMatching(/^default\/disk was not saved: .*exclude default\/disk/)]);
  expect(status!.volumes!.map(({ name }) => name)).toContain("m2:/srv/shop/pgdata");
});

test("a lost node's host paths are restored on the leader with their pods, except paths that only a worker reported", async () => {
  const matchFields = [{ key: "metadata.name", operator: "In" as const, values: ["m2"] }];
  const affinity = {
    nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields }] } },
  };
  for (const [name, path] of Object.entries({ db: "/srv/shop/pgdata", other: "/srv/other" })) {
    const template = { metadata: { labels: { app: name } }, spec: { ...specWith(onHost(path)), affinity } };
    await cluster.client.create(deployments, newDeployment(name, 1, { template }));
  }
  const dump = { namespace: "default", name: "dump" };
  const spec: PodSpec = { ...specWith(onHost("/srv/shop/pgdata")), affinity, restartPolicy: "Never" };
  await cluster.client.create(cronJobs, {
    metadata: dump,
    spec: { schedule: "@yearly", suspend: true, jobTemplate: { spec: { template: { spec } } } },
  });
  await cluster.client.delete(nodes, { name: "m2" });
  cluster.files.set("m1:/mnt/disk", "other files");
  const restore = async (source: string, path: string) =>
    (await cluster.restore({ backupName: "b2", policy: "Missing", hostPath: { source, path } })).status!;

  expect(await restore("m2:/srv/shop/pgdata", "/srv/shop/pgdata")).toMatchObject({ phase: "Succeeded", node: "m1" });
  expect(cluster.files.get("m1:/srv/shop/pgdata")).toBe("/srv/shop/pgdata v1");
  const { items } = await cluster.client.list(deployments, {});
  const pinOf = (name: string) => JSON.stringify(items.find(({ metadata }) => metadata.name === name)!.spec);
  expect([pinOf("db").includes('["m1"]'), pinOf("other").includes('["m2"]')]).toEqual([true, true]);
  expect(JSON.stringify((await cluster.client.get(cronJobs, dump)).spec)).toContain('["m1"]');
  const rules = (await cluster.client.list(backupRules, {})).items.map(({ spec }) => spec.source);
  expect(rules.filter((source) => source.endsWith("pgdata"))).toEqual(["m1:/srv/shop/pgdata"]);

  expect((await restore("disk", "/mnt/disk")).warnings).toEqual([expect.stringContaining("was not overwritten")]);
  expect(cluster.files.get("m1:/mnt/disk")).toBe("other files");
  expect(localVolumeNodeOf(await cluster.client.get(persistentVolumes, { name: "disk" }))).toBe("m1");
  const { object } = await cluster.untilProblem("RestoreSkippedData", 0);
  await cluster.client.delete(restores, { name: object.name });
  expect((await cluster.problems()).map(({ code }) => code)).not.toContain("RestoreSkippedData");

  expect(await restore("m2:/srv/agent", "/srv/agent")).toMatchObject({
    phase: "Failed",
    error: expect.stringContaining("--node"),
  });
  expect(cluster.files.has("m1:/srv/agent")).toBe(false);
});
