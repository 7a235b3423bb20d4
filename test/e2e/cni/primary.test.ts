/** Runs `--pod-network cni` with the reference plugins `bridge`, `host-local` and `portmap`. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { dockerDnsAnnotation } from "#api/index.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { Containerd } from "../../support/containerd.ts";
import type { DockerDaemon } from "../../support/docker.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { agentPath, Cluster, kubectlPath, run, skipReason } from "../harness.ts";
import { busyboxImage, busyboxTar, importBusybox } from "../images.ts";
import {
  allocatedAddresses,
  fetchBodyText,
  apply,
  bridgePlugins,
  configDirectory,
  installReferencePlugins,
  startDockerWithBusybox,
  untilHealthy,
  untilProblem,
  untilReady,
  webPod,
  writeConfigList,
} from "./cni-host.ts";

const nodeAddress = "192.0.2.10";
const file = "10-bridge.conflist";

function ciliumDefinition(kind: string, scope: string) {
  const plural = kind.toLowerCase().replace(/y$/, "ies");
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  const versions = [{ name: "v2", served: true, storage: true, schema }];
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.cilium.io` },
    spec: { group: "cilium.io", scope, names: { kind, plural }, versions },
  };
}

describe.skipIf(cannotRun(skipReason, noTool("cni-plugins"), noTool("containerd")))("a third-party pod network", () => {
  beforeAll(async () => {
    await installReferencePlugins();
    await mustRun(["ip", "link", "add", "uplink", "up", "type", "bridge"]);
    await mustRun(["ip", "address", "add", `${nodeAddress}/24`, "dev", "uplink"]);
    await mustRun(["ip", "route", "add", "default", "dev", "uplink"]);
  });

  describe.each(["embedded", "cri", "docker"])("with the %s runtime", (runtime) => {
    let cluster: Cluster;
    let containerd: Containerd | undefined;
    let docker: DockerDaemon | undefined;
    let dataDir: string;

    beforeAll(async () => {
      dataDir = testDirectory();
      if (runtime === "cri")
        containerd = await Containerd.start(cachedTool("containerd")!, busyboxImage, await busyboxTar(), {
          hasStandardCni: true,
        });
      if (runtime === "docker") docker = await startDockerWithBusybox();
      const socket = containerd ? ["--container-runtime-endpoint", `unix://${containerd.socketPath}`] : [];
      cluster = new Cluster(["--pod-network", "cni", "--runtime", runtime, ...socket], { bind: nodeAddress });
      await cluster.start();
      if (runtime === "embedded") await importBusybox(cluster);
    });

    afterAll(async () => {
      await cluster?.[Symbol.asyncDispose]();
      await containerd?.[Symbol.asyncDispose]();
      await docker?.[Symbol.asyncDispose]();
      rmSync(join(configDirectory, file), { force: true });
      await run(["ip", "link", "delete", "cni0"]);
    });

    test("the node is not ready until a plugin is installed, and status reports it", async () => {
      await untilProblem(cluster, "CniNotInstalled");
      expect(await cluster.must(["get", "nodes"])).toContain("NotReady");
      writeConfigList(file, bridgePlugins(dataDir));
      await untilReady(cluster, "node --all");
      await untilHealthy(cluster);
    });

    test("Services, DNS, the Ingress, host ports, exec and port-forward work", async () => {
      await apply(cluster, webPod("web", { hostPort: 8081 }), webPod("client"));
      await cluster.must(["expose", "pod/web", "--port=80", "--target-port=8080"]);
      await cluster.must(["create", "ingress", "web", "--rule=web.example/*=web:80"]);
      await untilReady(cluster, "pod --all");
      expect(allocatedAddresses(dataDir)).toContain(
        await cluster.must(["get", "pod/web", "-o", "jsonpath={.status.podIP}"]),
      );
      const fromClient = () => cluster.must(["exec", "client", "--", "timeout", "5", "wget", "-qO-", "http://web"]);
      expect(await eventually("the Service answers", fromClient)).toBe("hello");
      expect(await fetchBodyText(`http://${nodeAddress}:8081`)).toBe("hello");
      await eventually(
        "the Ingress answers",
        async () => (await fetchBodyText(`http://${nodeAddress}`, { host: "web.example" })) === "hello",
      );
      await using _ = Bun.spawn(
        [kubectlPath!, "--kubeconfig", cluster.kubeconfig, "port-forward", "web", "18080:8080"],
        { stdout: "ignore" },
      );
      expect(await eventually("the forwarded port answers", () => fetchBodyText("http://127.0.0.1:18080"))).toBe(
        "hello",
      );
      expect(await mustRun(["ip", "-brief", "link"])).not.toMatch(/^kub/m);
      await untilHealthy(cluster);
    });

    test("pods reach the cloud's metadata service only if their namespace is allowed", async () => {
      const hostname = "169.254.169.254";
      await mustRun(["ip", "address", "replace", `${hostname}/32`, "dev", "lo"]);
      await using server = Bun.serve({ hostname, port: 0, fetch: () => new Response("token") });
      const read = () =>
        cluster.must(["exec", "client", "--", "sh", "-c", `timeout 2 wget -qO- ${server.url} || echo -n blocked`]);
      expect(await read()).toBe("blocked");
      await cluster.must(["label", "namespace", "default", "kubun.dev/allow-cloud-metadata=true"]);
      await eventually("the pod is allowed", async () => (await read()) === "token");
      await cluster.must(["label", "namespace", "default", "kubun.dev/allow-cloud-metadata-"]);
      await eventually("the pod is blocked again", async () => (await read()) === "blocked");
    });

    test("a pod that was written for Docker resolves short names at 127.0.0.11", async () => {
      await apply(cluster, webPod("composed", { annotations: { [dockerDnsAnnotation]: "true" } }));
      await untilReady(cluster, "pod composed");
      const clusterIp = await cluster.must(["get", "service/web", "-o", "jsonpath={.spec.clusterIP}"]);
      // The final dot turns off the search list, which nginx's resolver does not have.
      const answer = await cluster.must(["exec", "composed", "--", "nslookup", "-type=a", "web.", "127.0.0.11"]);
      expect(answer).toContain(`Address: ${clusterIp}`);
    });

    test("a NetworkPolicy that nothing enforces is reported", async () => {
      const policy = {
        apiVersion: "networking.k8s.io/v1",
        kind: "NetworkPolicy",
        metadata: { name: "deny" },
        spec: { podSelector: {} },
      };
      await apply(cluster, policy);
      await untilProblem(cluster, "NetworkPolicyIgnored");
      await cluster.must(["delete", "networkpolicy", "deny"]);
      await untilHealthy(cluster);
    });

    test("a policy that Cilium would use to block DNS is reported", async () => {
      await apply(
        cluster,
        ciliumDefinition("CiliumNetworkPolicy", "Namespaced"),
        ciliumDefinition("CiliumClusterwideNetworkPolicy", "Cluster"),
      );
      await cluster.must(["wait", "--for=condition=Established", "crd", "--all"]);
      const policy = (kind: string, peers: object) => ({
        apiVersion: "cilium.io/v2",
        kind,
        metadata: { name: "dns" },
        spec: { endpointSelector: {}, egress: [{ ...peers, toPorts: [{ ports: [{ port: "53" }] }] }] },
      });
      const coreDns = { toEndpoints: [{ matchLabels: { "k8s-app": "kube-dns" } }] };
      await apply(cluster, policy("CiliumNetworkPolicy", coreDns));
      expect((await untilProblem(cluster, "PolicyBlocksDns")).detail).toContain("CiliumNetworkPolicy default/dns");
      await apply(cluster, policy("CiliumClusterwideNetworkPolicy", { toEntities: ["host"] }));
      await untilHealthy(cluster);
    });

    test("a node that needs the built-in network cannot join, and the mode cannot be changed", async () => {
      const token = (await cluster.cli(["token", "create"])).stdout.trim();
      const ports = [
        "--api-port",
        "7443",
        "--peer-port",
        "7380",
        "--kubelet-port",
        "7250",
        "--etcd-listen",
        "127.0.0.1:7379",
      ];
      const flags = ["--pod-network", "vxlan", "--runtime", "simulated", ...ports];
      const joined = await run([
        agentPath,
        "join",
        nodeAddress,
        "--token",
        token,
        "--node-name",
        "other",
        "--data-dir",
        testDirectory(),
        ...flags,
      ]);
      expect(joined).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("a CNI plugin provides this cluster's pod network"),
      });
      expect(await cluster.must(["get", "nodes"])).not.toContain("other");
      const restarted = await run([agentPath, "up", "--data-dir", cluster.dataDirectory, "--pod-network", "vxlan"]);
      expect(restarted).toMatchObject({ code: 1, stderr: expect.stringContaining("cannot be changed") });
    });

    test("deleted pods release their addresses and host ports", async () => {
      await cluster.must(["delete", "pods", "--all"]);
      await eventually("no address is allocated", async () => allocatedAddresses(dataDir).length === 0);
      expect(await mustRun(["iptables", "-t", "nat", "-S"])).not.toContain("8081");
    });
  });
});
