/** Kills the agent in the middle of ADD and DEL while pods come and go. */
import { beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { isLongRun } from "../../support/long-run.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { Cluster, skipReason } from "../harness.ts";
import { busyboxImage, importBusybox } from "../images.ts";
import {
  allocatedAddresses,
  apply,
  bridgePlugins,
  chainedPlugins,
  configDirectory,
  installReferencePlugins,
  pluginDirectory,
  writeConfigList,
} from "./cni-host.ts";

/** Per kind of network. */
const podCount = isLongRun ? 250 : 50;
const killsPerCommand = isLongRun ? 5 : 1;
const waitMs = 900_000;

/**
 * Installs the plugin `killer`, which passes the previous result on. While the file `ADD` or `DEL` exists in
 * `directory`, the next call of that command kills the process whose PID is in the file.
 */
function installKiller(directory: string): void {
  const script = `#!/bin/sh
config=$(cat)
if mv ${directory}/$CNI_COMMAND ${directory}/$$ 2>/dev/null; then kill -9 $(cat ${directory}/$$); fi
[ $CNI_COMMAND != ADD ] || echo "$config" | sed 's/.*"prevResult"://; s/}$//'
`;
  writeFileSync(join(pluginDirectory, "killer"), script, { mode: 0o755 });
}

const job = {
  apiVersion: "batch/v1",
  kind: "Job",
  metadata: { name: "churn" },
  spec: {
    completions: podCount,
    parallelism: 6,
    backoffLimit: 1000,
    template: {
      metadata: { annotations: { "kubernetes.io/ingress-bandwidth": "10M", "kubernetes.io/egress-bandwidth": "10M" } },
      spec: { restartPolicy: "Never", containers: [{ name: "true", image: busyboxImage, command: ["true"] }] },
    },
  },
};

describe.skipIf(cannotRun(skipReason, noTool("cni-plugins")))("an agent that is killed during ADD and DEL", () => {
  beforeAll(async () => {
    await installReferencePlugins();
    await mustRun(["ip", "address", "add", "192.0.2.10/32", "dev", "lo"]);
  });

  test.each(["auto", "cni"])(
    "leaks nothing with --pod-network %s",
    async (mode) => {
      const triggers = testDirectory();
      const dataDir = testDirectory();
      installKiller(triggers);
      const [first, ...others] = mode === "cni" ? bridgePlugins(dataDir) : chainedPlugins();
      writeConfigList("10-test.conflist", [first!, { type: "killer" }, ...others]);
      await using cluster = new Cluster(["--pod-network", mode], { bind: "192.0.2.10" });
      await cluster.start();
      await importBusybox(cluster);
      await apply(cluster, job);
      const succeeded = async () =>
        Number(await cluster.must(["get", "job/churn", "-o", "jsonpath={.status.succeeded}"]));

      const commands = Array.from({ length: killsPerCommand }, () => ["ADD", "DEL"]).flat();
      for (const [index, command] of commands.entries()) {
        const due = (podCount * index) / (2 * commands.length);
        await eventually(`${due} pods have run`, async () => (await succeeded()) >= due, waitMs, 500);
        writeFileSync(join(triggers, command), String(cluster.agent!.pid));
        await cluster.agent!.exited;
        await cluster.start();
      }
      await eventually("all pods have run", async () => (await succeeded()) >= podCount, waitMs, 1000);

      const filesIn = (path: string) => (existsSync(path) ? readdirSync(path) : []);
      const leaks = async () => [
        ...filesIn("/var/run/netns"),
        ...allocatedAddresses(dataDir).map(
          (address) => `${address} ${readFileSync(join(dataDir, "test", address), "utf8")}`,
        ),
        ...["addresses", "cni"].flatMap((name) => filesIn(join(cluster.dataDirectory, "network", name))),
        ...((await mustRun(["ip", "-brief", "link"])).match(/^(veth|bwp|kub[0-9a-f]{6})\w*/gm) ?? []),
      ];
      await eventually("nothing is left", async () => expect(await leaks()).toEqual([]) ?? true, 60_000, 500);
      rmSync(join(configDirectory, "10-test.conflist"));
    },
    2 * waitMs,
  );
});
