/** Tests multi-site network topologies. In each, the application must work across nodes, as must logs, exec and top. */
import { describe, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { skipReason } from "../e2e/harness.ts";
import { kubectlPath } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { waitForHealthyHost, waitForHostProblem, waitMs } from "./expectations.ts";
import { type Host, podOf } from "./host.ts";
import { testWithSites, type Sites } from "./sites.ts";

const identitiesOfPods = (sites: Sites) =>
  sites.kubectl("get", "pods", "-o", "jsonpath={..metadata.uid} {..deletionTimestamp} {..containerID}");

describe.skipIf(cannotRun(skipReason))("a cluster works across sites with", () => {
  testWithSites("a server behind one-to-one NAT, whose names can be changed", async (sites) => {
    const cloud = await sites.internet.site("cloud");
    const outside = cloud.router.address;
    await cloud.forward(cloud.machines[0]!);
    const server = sites.host(cloud.machines[0]!, "--advertise", outside);
    await expect(server.node.start()).rejects.toThrow("use --node-external-ip");
    server.flags.splice(-2, 2, "--node-external-ip", outside, "--tls-san", "api.example.org");
    await server.node.start();
    await sites.join(sites.host(sites.internet.machine(), "--role", "worker"), outside);
    await sites.deploy();
    await sites.expectAll();

    const kubeconfig = join(testDirectory(), "kubeconfig");
    writeFileSync(kubeconfig, (await server.agent("kubeconfig")).stdout);
    const fromOutside = (...flags: readonly string[]) =>
      mustRun([kubectlPath!, "--kubeconfig", kubeconfig, ...flags, "get", "--raw", "/api/v1/nodes/cloud1"]);
    expect(await fromOutside()).toContain(`"ExternalIP","address":"${outside}"`);
    await fromOutside("--tls-server-name", "api.example.org");
    await sites.kubectl("expose", "pod", "m2", "--name=public", "--type=LoadBalancer", "--port=8080");
    const balanced = () =>
      mustRun(["curl", "--silent", "--noproxy", "*", "--max-time", "3", `http://${outside}:8080/`]);
    expect(await eventually("the load balancer", balanced, waitMs)).toBe("m2\n");

    await sites.kubectl("expose", "pod", "m2", "--name=thief", "--type=LoadBalancer", "--port=8475", "--protocol=UDP");
    await eventually(
      "the refusal",
      async () => (await sites.kubectl("describe", "service/thief")).includes("the pod network"),
      waitMs,
    );

    await server.node.stop();
    server.flags.splice(-1, 1, "*.example.net");
    await server.node.start();
    await fromOutside("--tls-server-name", "api.example.net");
    await expect(fromOutside("--tls-server-name", "api.example.org")).rejects.toThrow("certificate is valid for");
  });

  testWithSites("a worker behind a NAT router that drops connection state and changes its address", async (sites) => {
    const server = sites.host(sites.internet.machine());
    const home = await sites.internet.site("home");
    await server.node.start();
    await sites.join(sites.host(home.machines[0]!), server.address);
    await sites.deploy();
    await sites.expectAll();

    const { stdout } = await server.agent("status");
    expect(stdout).toMatch(/servers reach home1 through reverse tunnels[^]*home1\s+can\s+serve\s+only\s+when/);

    const spec = { addresses: ["192.168.1.200"] };
    await sites.apply({ apiVersion: "kubun.dev/v1alpha1", kind: "AddressPool", metadata: { name: "home" }, spec });
    await sites.kubectl(
      "expose",
      "pod",
      "m1",
      "--name=at-home",
      "--type=LoadBalancer",
      "--load-balancer-ip=192.168.1.200",
      "--port=8080",
    );
    const announcers = () =>
      sites.kubectl("get", "service/at-home", "-o", "jsonpath={.metadata.annotations.kubun\\.dev/announced-by}");
    await eventually("an announcer at home, and no other", async () => (await announcers()) === "home1", waitMs);
    const setPolicy = (externalTrafficPolicy: string) =>
      sites.kubectl("patch", "service/at-home", "-p", JSON.stringify({ spec: { externalTrafficPolicy } }));
    await setPolicy("Local");
    await waitForHostProblem(server, /no node in the network of its address/);
    await setPolicy("Cluster");
    await waitForHealthyHost(server);

    const before = await identitiesOfPods(sites);
    for (const [round, upset] of [home.forgetConnections, home.router.changeAddress].entries()) {
      await upset();
      // The worker learns about a new Service only through a watch, on which it sends nothing.
      await sites.kubectl("expose", "pod", "m1", `--name=new${round}`, "--port=8080");
      const fetchNew = () =>
        sites.kubectl("exec", "home1", "--", "timeout", "5", "wget", "-qO-", `http://new${round}:8080`);
      expect(await eventually("the new Service", fetchNew, waitMs)).toBe("m1\n");
      await sites.expectAll();
    }
    expect(await identitiesOfPods(sites)).toBe(before);
  });

  testWithSites(
    "two workers behind different routers, and a server that does not know its public address",
    async (sites) => {
      const cloud = await sites.internet.site("cloud");
      await cloud.forward(cloud.machines[0]!);
      const homes = [await sites.internet.site("east"), await sites.internet.site("west")];
      await sites.host(cloud.machines[0]!).node.start();
      for (const { machines } of homes) await sites.join(sites.host(machines[0]!), cloud.router.address);
      expect(new Set(sites.hosts.map(({ address }) => address)).size).toBe(1);
      await sites.deploy();
      await sites.expectAll();
      const onHost = podOf("on-host", "exec sleep 1000");
      await sites.apply({
        ...onHost,
        metadata: { name: "on-host", labels: { app: "east1" } },
        spec: { ...onHost.spec, hostNetwork: true },
      });
      await waitForHostProblem(sites.first, /cannot reach the pod on-host/);
      await sites.kubectl("delete", "pod", "on-host");
      await waitForHealthyHost(sites.first);
      const findings = await sites.first.check();
      expect(findings.filter(({ check, status }) => status === "failed" && /peers|network/.test(check))).toEqual([]);
    },
  );

  testWithSites("nodes on an existing VPN with an MTU of 1280", async (sites) => {
    const home = await sites.internet.site("home");
    const server = sites.host(sites.internet.machine(), "--advertise", "10.77.45.1");
    const other = sites.host(home.machines[0]!);
    await connectByVpn(server, other);
    await server.node.start();
    await sites.join(other, "10.77.45.1");
    await sites.deploy();
    await sites.expectAll();
    expect(await sites.pathsOf(other)).toMatchObject([{ address: "10.77.45.1", reachableAddress: "10.77.45.2" }]);
  });

  testWithSites("a link with 80 ms latency and 2 % packet loss", async (sites) => {
    const server = sites.host(sites.internet.machine());
    const far = await sites.internet.site("far", { link: { roundTripMs: 80, loss: 0.02 } });
    await server.node.start();
    await sites.join(sites.host(far.machines[0]!), server.address);
    await sites.deploy();
    const before = await identitiesOfPods(sites);
    await sites.expectAll();
    expect(await identitiesOfPods(sites)).toBe(before);
  });
});

/** Each end allows only its peer's address, as WireGuard and Tailscale do by default. */
async function connectByVpn(server: Host, other: Host): Promise<void> {
  const directory = testDirectory();
  await server.sh(`cd ${directory}; umask 077; for n in 1 2; do wg genkey | tee key$n | wg pubkey > public$n; done`);
  for (const [host, own, peer] of [
    [server, 1, 2],
    [other, 2, 1],
  ] as const) {
    host.serve(`wireguard-go --foreground vpn${own} 2>/dev/null`);
    await eventually("the device of the VPN", () =>
      host.sh(`wg set vpn${own} listen-port 41641 private-key ${directory}/key${own}`),
    );
    const endpoint = host === other ? `endpoint ${server.address}:41641 persistent-keepalive 25` : "";
    await host.sh(`
      ip address add 10.77.45.${own}/24 dev vpn${own}; ip link set vpn${own} mtu 1280 up
      wg set vpn${own} peer $(cat ${directory}/public${peer}) allowed-ips 10.77.45.${peer}/32 ${endpoint}`);
  }
}
