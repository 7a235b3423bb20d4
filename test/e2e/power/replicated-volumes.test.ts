/** The life of replicated volumes on a server and a worker, where nothing fails over by itself. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isReplicatedVolume } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { VolumeListRow } from "#features/volumes/problems/index.ts";
import type { Agent } from "#lab/chaos/index.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noBtrfs } from "../../support/skip.ts";
import { skipReason, waitMs } from "./machines.ts";
import { ReplicatedMachines } from "./replicated-machines.ts";

const poolOf = ({ dataDirectory }: Agent): string => join(dataDirectory, "kubelet/pool");

describe.skipIf(cannotRun(skipReason, noBtrfs))("replicated volumes on two nodes", () => {
  let machines: ReplicatedMachines;
  let primary: Agent;
  let standby: Agent;
  const step = (title: string, body: () => Promise<void>) => test(title, body, 2 * waitMs);

  async function untilCurrent(): Promise<void> {
    const { spec, status } = await machines.untilReplication({ phase: "Current" });
    primary = await machines.untilRunsOn((name) => name === spec.nodeName);
    standby = machines.named(status!.standby);
  }

  async function dataPath(): Promise<string> {
    const rows = await machines.json<VolumeListRow[]>("volume", "list");
    return join(
      poolOf(primary),
      "volumes",
      rows.find(({ claim, volume }) => claim === "default/data" && volume)!.directory,
    );
  }

  const snapshotsOn = (agent: Agent) =>
    agent.sh(`cd ${poolOf(agent)}; find sent received -mindepth 3 -maxdepth 3 2>/dev/null | sort`);

  beforeAll(async () => {
    machines = new ReplicatedMachines();
    await machines.startDatabase({ data: "local", log: "quick" });
  }, waitMs);

  afterAll(() => machines[Symbol.asyncDispose](), waitMs);

  step("one command converts a local volume, and loses nothing", async () => {
    await untilCurrent();
    const before = await machines.rowsOf("data");
    await machines.cli("volume", "move", "data", "--replicate");
    const target = standby;
    await machines.untilRunsOn((name) => name === target.name);
    expect((await machines.rowsOf("data")).slice(0, before.length)).toEqual([...before]);
    await machines.untilReplication({ phase: "Current", standby: primary.name });
    await untilCurrent();
    expect(await primary.sh(`ls ${await dataPath()}`)).toBe("rows\n");
  });

  step("the pod has no fence, and status says that failover is manual", async () => {
    expect((await machines.untilProblem("FailoverManual")).detail).toBe("the cluster has fewer than three nodes");
    expect(await machines.cli("get", "localvolumeinventories", "-o", "json")).not.toContain("fenced");
  });

  step("a worker can fetch no other snapshot, and cannot send an endless request", async () => {
    const { m1, m2 } = machines;
    const tls = { cert: m2.pem("kubelet.crt"), key: m2.pem("kubelet.key"), rejectUnauthorized: false };
    const post = (action: string, body: string) =>
      fetch(`https://${m1.machine.address}:10250/replication/${action}`, {
        method: "POST",
        body,
        tls,
        keepalive: false,
      });
    const request = JSON.stringify({ name: "default.m1", directory: "replicated.other", generation: "0".repeat(16) });
    for (const action of ["stream", "capture", "fence", "sync", "promote"])
      expect((await post(action, request)).status).toBe(403);
    expect(await (await post("stream", request.padEnd(5_000))).text()).toContain("longer than 4096 bytes");
  });

  step("an idle volume gets no new snapshots, and an unsynced write is copied", async () => {
    await machines.exec("touch /tmp/idle; echo old > /data/unsynced");
    // The second wait covers the writer's last round, and the third the deletion of the primary's last parent.
    for (let round = 0; round < 3; round++) await machines.untilCopied();
    const before = await Promise.all([primary, standby].map(snapshotsOn));
    await machines.untilCopied();
    expect(await Promise.all([primary, standby].map(snapshotsOn))).toEqual(before);

    await machines.exec("echo new | dd of=/data/unsynced conv=notrunc");
    await machines.untilCopied();
    expect(await standby.sh(`cat ${poolOf(standby)}/received/*/*/*/unsynced | tail -n 1`)).toBe("new\n");
    await machines.exec("rm /tmp/idle");
  });

  step("a nested subvolume or an oversized volume is reported, and leaves the last copy intact", async () => {
    const path = await dataPath();
    for (const [cause, message, remedy] of [
      [`btrfs subvolume create ${path}/nested`, "would omit a subvolume", `btrfs subvolume delete ${path}/nested`],
      [`head -c 200M /dev/zero > ${path}/large`, "increase the size of the claim", `rm ${path}/large`],
    ]) {
      await primary.sh(cause!);
      const isReported = async () => (await machines.cli("get", "volumereplications")).includes(message!);
      await eventually(`the replication says "${message}"`, isReported, waitMs);
      expect(await standby.sh(`ls ${poolOf(standby)}/received/*/*/*/unsynced`)).not.toBe("");
      await primary.sh(remedy!);
      await machines.untilCopied();
    }
  });

  step("the pool grows before it is full", async () => {
    await primary.sh(`head -c 2500M /dev/zero > ${poolOf(primary)}/filler; rm ${poolOf(primary)}/filler`);
    expect(statSync(`${poolOf(primary)}.img`).size).toBeGreaterThan(2500 * 2 ** 20);
  });

  step("a backup restores a replicated volume, which then gets a new copy", async () => {
    const password = join(machines.directory, "password");
    writeFileSync(password, "a password of the test");
    await machines.cli("backup", "create", "--to", "nodes", "--password-file", password);
    await machines.exec("rm /data/unsynced");
    await machines.cli("volume", "restore", "data", "--yes");
    await untilCurrent();
    expect(await machines.exec("cat /data/unsynced")).toBe("new\n");
    await machines.untilCopied();
  });

  step("a backup of a converted volume restores to a new claim as a replicated volume", async () => {
    await machines.cli("backup", "restore", "--claim", "data", "--as", "second", "--yes");
    const { spec } = await machines.json<PersistentVolumeClaim>("get", "pvc", "second");
    expect(isReplicatedVolume(await machines.json<PersistentVolume>("get", "pv", spec.volumeName!))).toBe(true);
    await machines.cli("delete", "pvc", "second");
  });

  step("restoring a backup over lost files keeps the standby's newer copy", async () => {
    await machines.exec("echo newer > /data/newer");
    await machines.untilCopied();
    const keeper = standby;
    await primary.sh(`btrfs subvolume delete ${await dataPath()}`);
    await machines.untilProblem("VolumeMissingWithStandby");
    await machines.cli("volume", "restore", "data", "--yes");
    const { parameters, detail } = await machines.untilProblem("VolumeHasNewerFiles");
    expect(detail).toMatch(/standby copy, with the writes before \d{4}-/);
    const [node, directory] = String(parameters!["directory"]).split("/");
    expect(await machines.cli("volume", "delete", `${node}/${directory}`, "--dry-run")).toMatch(
      /last claim was default\/data\. They are a standby copy from \d{4}-.* may hold the only copy/,
    );
    expect([node, await keeper.sh(`cat ${poolOf(keeper)}/volumes/${directory}/newer`)]).toEqual([
      keeper.name,
      "newer\n",
    ]);
    await untilCurrent();
    await machines.untilCopied();
  });

  step("after both nodes lose power, the volumes and their copy continue", async () => {
    const before = await machines.rowsOf("log");
    await machines.cut(machines.agents);
    await machines.boot(machines.agents);
    await untilCurrent();
    expect((await machines.rowsOf("log")).slice(0, before.length - 1)).toEqual(before.slice(0, -1));
    await machines.untilCopied();
  });

  step("deleting the claims deletes their snapshots and copies", async () => {
    await machines.cli("delete", "statefulset/db", "pvc/data", "pvc/log");
    const areGone = async () => (await Promise.all(machines.agents.map(snapshotsOn))).join("") === "";
    await eventually("the pools have no snapshots", areGone, waitMs);
  });

  step("a cluster that is recovered from before a volume existed keeps the standby's copy", async () => {
    const { m1 } = machines;
    await machines.local(m1, "snapshot", "save");
    await machines.cli("apply", "-f", join(machines.directory, "db.json"));
    await untilCurrent();
    const [first] = await machines.rowsOf("log");
    await machines.untilCopied();
    const listVolumes = () => machines.json<VolumeListRow[]>("volume", "list");
    const { directory } = (await listVolumes()).find(({ claim, volume }) => claim === "default/log" && volume)!;
    await m1.signal("SIGTERM");
    await m1.sh(`rm -r ${m1.dataDirectory}/member`);
    await machines.local(m1, "recover", "--yes", "--missing-nodes", "keep");
    await m1.start();

    const findCopy = async () => (await listVolumes()).find((row) => row.directory.startsWith(`${directory}.`));
    const copy = await eventually("the copy is a directory", findCopy, waitMs);
    expect(copy).toMatchObject({ claim: "default/log", node: standby.name, state: "Unknown" });
    expect(Number(copy.capacity)).toBeGreaterThan(0);
    expect(await standby.sh(`cat ${poolOf(standby)}/volumes/${copy.directory}/rows`)).toStartWith(`${first}\n`);
  });

  step("a reset keeps the pool unless it deletes the volumes", async () => {
    const { m2 } = machines;
    await m2.signal("SIGTERM");
    await machines.local(m2, "reset", "--yes");
    expect(existsSync(`${poolOf(m2)}.img`)).toBe(true);
    await machines.local(m2, "reset", "--yes", "--delete-volumes");
    expect(existsSync(`${poolOf(m2)}.img`)).toBe(false);
  });
});
