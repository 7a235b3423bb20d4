/** Chains the reference plugins after the built-in network. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { Cluster, skipReason } from "../harness.ts";
import { importBusybox } from "../images.ts";
import {
  fetchBodyText,
  apply,
  chainedPlugins,
  configDirectory,
  installReferencePlugins,
  pluginDirectory,
  untilHealthy,
  untilProblem,
  untilReady,
  webPod,
  writeConfigList,
} from "./cni-host.ts";

const ownFile = "01-kubun.conflist";

describe.skipIf(cannotRun(skipReason, noTool("cni-plugins")))("chained CNI plugins", () => {
  let cluster: Cluster;
  const limited = webPod("limited", { annotations: { "kubernetes.io/ingress-bandwidth": "4M" } });
  const addressOf = (pod: string) => cluster.must(["get", "pod", pod, "-o", "jsonpath={.status.podIP}"]);
  const deviceOf = async (pod: string) =>
    /dev (\S+)/.exec(await mustRun(["ip", "route", "get", await addressOf(pod)]))![1]!;
  const queueOf = async (pod: string) => mustRun(["tc", "qdisc", "show", "dev", await deviceOf(pod)]);

  beforeAll(async () => {
    await installReferencePlugins();
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("leftover flannel configuration is reported but not modified, and pods use the built-in network", async () => {
    writeConfigList("00-flannel.conflist", [{ type: "flannel" }]);
    await apply(cluster, webPod("plain"));
    await untilReady(cluster, "pod/plain");
    expect(readdirSync("/var/run/netns")).toHaveLength(1);
    expect((await untilProblem(cluster, "CniConfigIgnored")).detail).toContain("00-flannel.conflist");
    expect(readdirSync(configDirectory).toSorted()).toEqual(["00-flannel.conflist", ownFile]);
    rmSync(join(configDirectory, "00-flannel.conflist"));
    await untilHealthy(cluster);
  });

  test("a bandwidth annotation is reported until the plugin is chained, and then limits the pod", async () => {
    await apply(cluster, limited);
    await untilProblem(cluster, "PodAnnotationIgnored");
    writeConfigList(ownFile, chainedPlugins());
    await cluster.must(["replace", "--force", "-f", "-"], { stdin: JSON.stringify(limited) });
    await untilReady(cluster, "pod/limited");
    expect(await queueOf("limited")).toMatch(/tbf .* rate 4Mbit/);
    const script = `cat /proc/sys/net/core/somaxconn; nslookup kubernetes.default.svc.cluster.local | grep -c 10.43.0.1$`;
    expect(await cluster.must(["exec", "limited", "--", "sh", "-c", script])).toBe("777\n1\n");
    await untilHealthy(cluster);
  });

  test("a pod's IP and chained plugin settings are restored after its interface is deleted", async () => {
    const address = await addressOf("limited");
    await mustRun(["ip", "link", "delete", await deviceOf("limited")]);
    await eventually("the limit is back", async () => (await queueOf("limited")).includes("rate 4Mbit"), 120_000, 500);
    expect(await eventually("the pod answers", () => fetchBodyText(`http://${address}:8080`))).toBe("hello");
  });

  test("a pod with a second interface on a client's LAN replies through the node", async () => {
    const script = `#!/bin/sh -e
      [ $CNI_COMMAND = ADD ] || exit 0
      nsenter --net=$CNI_NETNS sh -ec 'ip link add net1 up type veth; ip address add 192.0.2.50/24 dev net1'
      sed 's/.*"prevResult"://; s/}$//'`;
    writeFileSync(join(pluginDirectory, "second"), script, { mode: 0o755 });
    writeConfigList(ownFile, [{ type: "kubun" }, { type: "second" }]);
    await apply(cluster, webPod("two-networks"));
    await untilReady(cluster, "pod/two-networks");
    await mustRun(["ip", "address", "add", "192.0.2.1/32", "dev", "lo"]);
    const curl = ["curl", "--silent", "--noproxy", "*", "--max-time", "60", "--interface", "192.0.2.1"];
    expect(await mustRun([...curl, `http://${await addressOf("two-networks")}:8080`])).toBe("hello");
    await mustRun(["ip", "address", "delete", "192.0.2.1/32", "dev", "lo"]);
  });

  test("a plugin that returns invalid output fails the pod with an event and a problem, until it is removed", async () => {
    writeFileSync(join(pluginDirectory, "garbage"), "#!/bin/sh\necho garbage\n", { mode: 0o755 });
    writeConfigList(ownFile, [{ type: "kubun" }, { type: "garbage" }]);
    await apply(cluster, webPod("unlucky"));
    expect((await untilProblem(cluster, "PodNotStarted")).detail).toContain('CNI plugin "garbage"');
    expect(await cluster.must(["events", "--for", "pod/unlucky"])).toContain("FailedCreatePodSandBox");
    writeConfigList(ownFile, [{ type: "kubun" }, { type: "absent" }]);
    expect((await untilProblem(cluster, "CniNotWorking")).detail).toContain('"absent"');
    writeConfigList(ownFile, chainedPlugins());
    await untilReady(cluster, "pod/unlucky");
    await untilHealthy(cluster);
  });

  test("reset removes namespaces, devices and kubun's plugin, but keeps the edited file", async () => {
    const edited = readFileSync(join(configDirectory, ownFile), "utf8");
    await cluster[Symbol.asyncDispose]();
    expect(readdirSync("/var/run/netns")).toEqual([]);
    expect(await mustRun(["ip", "-brief", "link"])).not.toMatch(/^(kub|bwp)/m);
    expect(existsSync(join(pluginDirectory, "kubun"))).toBe(false);
    expect(readFileSync(join(configDirectory, ownFile), "utf8")).toBe(edited);
  });
});
