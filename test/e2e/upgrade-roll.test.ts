/**
 * Rolls three systemd machines from each release that can roll to this build and back, while a client writes rows to a
 * replicated volume. Repeat it after each change to stored data.
 */
import { expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { oldBinaryPath, releasedCommits } from "#scripts/released-commits.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import type { VolumeReplication } from "#features/replication/api/index.ts";
import { clusterFormats } from "#lib/base/index.ts";
import { cannotRun, noBtrfs } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, skipReason } from "./harness.ts";
import { busyboxImage } from "./images.ts";
import { SystemdCluster, until, untilReady } from "./systemd-cluster.ts";
import { noSystemd, type SystemdMachine } from "./systemd-machine.ts";

const nodePort = 30_080;
const config = "/etc/kubun/config.yaml";

/** Acknowledges a row once it is on disk. */
const insert = `#!/bin/sh
echo "$QUERY_STRING" >>/data/rows && sync /data/rows && printf "Content-Type: text/plain\\r\\n\\r\\nok"`;
const server = `trap exit TERM; mkdir -p /tmp/cgi-bin; echo '${insert}' >/tmp/cgi-bin/insert; chmod +x /tmp/cgi-bin/insert
httpd -f -p 80 -h /tmp & wait`;

test
  .skipIf(cannotRun(skipReason, noSystemd, noBtrfs))
  .each(releasedCommits.filter(({ format }) => format >= clusterFormats.min))(
  "a failed upgrade from $commit, an upgrade and a downgrade lose no row and no request",
  async (release) => {
    // The machines see only the repository and the test directories, and the cache may lie elsewhere.
    const old = join(testDirectory(), "old");
    copyFileSync(oldBinaryPath(release), old);
    await using cluster = new SystemdCluster(3, { isUpgradable: true, binary: old });
    const { machines } = cluster;
    for (const machine of machines) await cluster.install(machine);
    const first = machines[0]!;
    const agent = (...words: string[]): Promise<string> => first.must("agent", ...words);
    const named = (name: string | undefined): SystemdMachine => machines.find((each) => each.name === name)!;

    await agent(
      "deploy",
      "db",
      "--image",
      busyboxImage,
      "--volume",
      "/data:100Mi:replicated",
      "--",
      "sh",
      "-c",
      server,
    );
    const [pod] = await untilReady(first, 1);
    const spec = { type: "NodePort", selector: pod!.metadata.labels, ports: [{ port: 80, nodePort }] };
    await cluster.apply({ apiVersion: "v1", kind: "Service", metadata: { name: "rows" }, spec });
    const untilProtected = (): Promise<VolumeReplication> =>
      until("the volume would fail over", async () => {
        const [replication] = JSON.parse(await agent("get", "volumereplications", "-o", "json")).items;
        return replication?.status?.failover === "Automatic" && replication;
      });
    await untilProtected();
    using client = await startClient(machines);

    const untilHealthy = (): Promise<UpgradeStatus> =>
      until("all nodes are healthy", async () => {
        const status = JSON.parse(await agent("get", "--raw", "/kubun/v1/upgrade")) as UpgradeStatus;
        return status.nodes.every(({ unhealthyReason }) => !unhealthyReason) && status;
      });
    const upgrade = async (binary: string) => {
      await untilHealthy();
      return first.run("agent", "upgrade", binary, "--yes", "--min-healthy-time", "1s", "--timeout", "2m");
    };
    const expectIntactOn = async (binary: string): Promise<void> => {
      for (const machine of machines) {
        await machine.must("cmp", binary, "/usr/local/bin/agent");
        await machine.must("sh", "-c", 'cmp "$0" "/proc/$(systemctl show kubun -P MainPID)/exe"', binary);
      }
      const { acknowledged, failures } = await client.settle();
      expect(failures).toEqual([]);
      const missingIn = (text: string): readonly string[] => [...acknowledged.difference(new Set(text.split("\n")))];
      expect(missingIn(await until("exec", () => agent("exec", "deployment/db", "--", "cat", "/data/rows")))).toEqual(
        [],
      );
      const standby = named((await untilProtected()).status!.standby);
      await until("the standby has every row", async () => {
        const copies = await standby.must("sh", "-c", "cat /var/lib/kubun/kubelet/pool/received/*/*/*/rows");
        return missingIn(copies).length === 0;
      });
      const [{ metadata, status } = pod!] = await untilReady(first, 1);
      expect([metadata.uid, status?.containerStatuses?.[0]?.restartCount]).toEqual([pod!.metadata.uid, 0]);
      console.log(`${acknowledged.size} rows so far`);
    };

    // Only a binary that starts reads the file, so the upgrade fails on the leader, after both other nodes.
    const last = named((await untilHealthy()).nodes.at(-1)!.name);
    await last.must("sh", "-c", `cp ${config} /tmp/config; echo "formerSetting: 1" >>${config}`);
    const failed = await upgrade(agentPath);
    await last.must("cp", "/tmp/config", config);
    expect(failed).toMatchObject({ code: 1, stderr: expect.stringMatching(/was rolled back.*formerSetting/s) });
    expect(failed.stdout).toContain("is installing the old binary");
    await expectIntactOn(old);

    expect(await upgrade(agentPath)).toMatchObject({ code: 0 });
    await expectIntactOn(agentPath);

    expect(await upgrade("/var/lib/kubun/agent.previous")).toMatchObject({ code: 0 });
    await expectIntactOn(old);
  },
  15 * 60_000,
);

/** Inserts ten rows a second through the nodes in turn, each on a new connection and without retries. */
async function startClient(machines: readonly SystemdMachine[]) {
  let nextId = 0;
  const send = async (): Promise<string> => {
    const id = nextId++;
    const url = `http://${machines[id % machines.length]!.address}:${nodePort}/cgi-bin/insert?${id}`;
    const text = await fetch(url, { keepalive: false, signal: AbortSignal.timeout(10_000) })
      .then((response) => response.text())
      .catch(String);
    if (text !== "ok") throw new Error(`${new Date().toISOString()} ${url}: ${text}`);
    return String(id);
  };
  await until("every node forwards requests", () => Promise.all(machines.map(send)));

  const acknowledged = new Set<string>();
  const failures: string[] = [];
  const requests: Promise<unknown>[] = [];
  const timer = setInterval(() => {
    requests.push(
      send().then(
        (id) => acknowledged.add(id),
        (error: unknown) => failures.push(String(error)),
      ),
    );
  }, 100);
  return {
    /** Waits for the requests that were sent so far. */
    async settle(): Promise<{ readonly acknowledged: ReadonlySet<string>; readonly failures: readonly string[] }> {
      await Promise.all(requests.splice(0));
      return { acknowledged: new Set(acknowledged), failures };
    },
    [Symbol.dispose]: (): void => clearInterval(timer),
  };
}
