/** Upgrades three systemd machines from each release that can roll, while their volumes are in the middle of things. */
import { expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import type { VolumeMove } from "#api/index.ts";
import type { VolumeListRow } from "#features/volumes/problems/index.ts";
import { clusterFormats } from "#lib/base/index.ts";
import { cannotRun, noBtrfs } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, skipReason } from "./harness.ts";
import { busyboxImage } from "./images.ts";
import { untilCopied } from "./power/replicated-machines.ts";
import { SystemdCluster, until } from "./systemd-cluster.ts";
import { noSystemd } from "./systemd-machine.ts";

/** While its volume has the file `busy`, the pod does not finish stopping. */
const script = "trap 'while [ -e /data/busy ]; do sleep 1; done; echo last >>/data/rows; exit' TERM; sleep 9999 & wait";

function application(name: string, storageClassName: string): readonly object[] {
  const labels = { app: name };
  const volumeMounts = [{ name, mountPath: "/data" }];
  const spec = {
    terminationGracePeriodSeconds: 900,
    containers: [{ name, image: busyboxImage, command: ["sh", "-c", script], volumeMounts }],
    volumes: [{ name, persistentVolumeClaim: { claimName: name } }],
  };
  return [
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name },
      spec: { storageClassName, accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "50Mi" } } },
    },
    {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { name },
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    },
  ];
}

test
  .skipIf(cannotRun(skipReason, noSystemd, noBtrfs))
  .each(releasedCommits.filter(({ format }) => format >= clusterFormats.min))(
  "a move in progress, a standby and set-aside files of $commit survive an upgrade",
  async (release) => {
    const old = join(testDirectory(), "old");
    copyFileSync(oldBinaryPath(release), old);
    await using cluster = new SystemdCluster(3, { isUpgradable: true, binary: old });
    const { machines } = cluster;
    for (const machine of machines) await cluster.install(machine);
    const agent = (...words: string[]) => machines.find(({ isOn }) => isOn)!.must("agent", ...words);
    const json = async (...words: string[]) => JSON.parse(await agent(...words, "-o", "json"));
    const exec = (name: string, command: string) =>
      until(`${name} runs ${command}`, () => agent("exec", `${name}-0`, "--", "sh", "-ec", `${command}; sync; echo`));
    const untilRows = (name: string, rows: string) =>
      until(`${name} has ${JSON.stringify(rows)}`, async () => (await exec(name, "cat /data/rows")) === `${rows}\n`);
    const rows = (): Promise<VolumeListRow[]> => json("volume", "list");
    const rowOf = async (name: string) => (await rows()).find(({ claim }) => claim === `default/${name}`)!;
    const locationOf = ({ node, directory }: VolumeListRow) => `${node}/${directory}`;
    const untilProtected = () =>
      until("the volume would fail over", async () => {
        const row = await rowOf("mirrored");
        return row.replication?.failover === "Automatic" && row;
      });

    await cluster.apply(
      ...application("moving", "local"),
      ...application("replaced", "local"),
      ...application("mirrored", "replicated"),
    );
    for (const name of ["moving", "replaced", "mirrored"]) await exec(name, "echo first >/data/rows");
    await until("the files are listed", async () => (await rows()).every(({ state }) => state === "Present"));
    const setAside = locationOf(await rowOf("replaced"));
    await agent("volume", "restore", "replaced", "--empty", "--yes");
    const mirrored = await untilProtected();
    const moving = await rowOf("moving");
    await exec("moving", "touch /data/busy");
    const spec = { volumeName: moving.volume, sourceNodeName: moving.node };
    await cluster.apply({ apiVersion: "kubun.dev/v1alpha1", kind: "VolumeMove", metadata: { name: "move" }, spec });
    const phase = async () => ((await json("get", "volumemove", "move")) as VolumeMove).status?.phase;
    const isStopping = async () => (await json("get", "pod", "moving-0")).metadata.deletionTimestamp !== undefined;
    await until("the move waits for the pod", isStopping);

    await until("the cluster is ready", () => agent("upgrade", agentPath, "--dry-run"));
    await agent("upgrade", agentPath, "--yes", "--min-healthy-time", "1s");
    expect(await phase()).toBe("Switching");

    const source = machines.find(({ name }) => name === moving.node)!;
    await source.must("sh", "-ec", `rm $(find /var/lib/kubun -path '*/${moving.directory}/*' -name busy)`);
    await untilRows("moving", "first\nlast\n");
    await until("the move succeeds", async () => (await phase()) === "Succeeded");
    expect((await rowOf("moving")).node).not.toBe(moving.node);

    const kept = (await rows()).filter(({ state }) => state !== "Present");
    expect(kept.map((row) => [locationOf(row), row.state])).toEqual([[setAside, "SetAside"]]);
    await agent("volume", "restore", "replaced", "--directory", setAside, "--yes");
    await untilRows("replaced", "first\nlast\n");

    await exec("mirrored", "echo second >>/data/rows");
    await untilCopied(agent);
    expect((await untilProtected()).replication!.standby).toBe(mirrored.replication!.standby!);
    await machines.find(({ name }) => name === mirrored.node)!.cutPower();
    await until("the volume fails over", async () => {
      const row = await rowOf("mirrored");
      if (row.node === mirrored.node) throw new Error(JSON.stringify(row));
      return row;
    });
    await untilRows("mirrored", "first\nsecond\n");
  },
  15 * 60_000,
);
