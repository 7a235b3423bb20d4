/** Runs `--pod-network cni` on two nodes, with the reference plugins and static routes. */
import { describe, expect } from "bun:test";
import { createBootNamespace } from "#lab/chaos/boot.ts";
import type { SegmentMachine } from "#lab/chaos/segment.ts";
import {
  fetchBodyText,
  bridgePlugins,
  configDirectory,
  configListOf,
  installReferencePlugins,
} from "../e2e/cni/cni-host.ts";
import { kubectlPath, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { waitForHostProblem, waitMs } from "./expectations.ts";
import type { Host } from "./host.ts";
import { testWithSites, type Sites } from "./sites.ts";
import { expectWebhookOn } from "./webhook.ts";

/** Like Cilium's default allocator, the plugin ignores the ranges in the Nodes. */
const subnets = { m1: "10.42.201.0/24", m2: "10.42.202.0/24" };
const poolAddress = "192.168.78.200";

describe.skipIf(cannotRun(skipReason, noTool("cni-plugins")))("a third-party pod network", () => {
  testWithSites("carries Services, DNS, Ingresses, webhooks and streams between two nodes", async (sites) => {
    await installReferencePlugins();
    const first = sites.host(await withOwnConfiguration(sites.internet.machine()), "--pod-network", "cni");
    const second = sites.host(await withOwnConfiguration(sites.internet.machine()));
    await first.node.start();
    await installPlugin(first, subnets.m1);
    await sites.join(second, first.address);
    // The second node has inherited the setting.
    await waitForHostProblem(first, /m2.*no CNI plugin is configured/);
    await installPlugin(second, subnets.m2);
    await first.sh(`ip route add ${subnets.m2} via ${second.address}`);
    await second.sh(`ip route add ${subnets.m1} via ${first.address}`);

    await sites.deploy();
    await sites.expectAll();
    await expectWebhookOn(sites, "m2");
    first.serve(`${kubectlPath} --kubeconfig ${first.node.kubeconfig} port-forward pod/m2 18080:8080`);
    const forwarded = () => first.sh("curl --silent --noproxy '*' --max-time 5 http://127.0.0.1:18080/");
    expect(await eventually("the forwarded port", forwarded, waitMs)).toBe("m2\n");

    await second.node.stop();
    second.flags.push("--disable", "proxy");
    await second.node.join();
    await expectPoolAddressOn(sites, second);
  });
});

/** Gives the machine a mount namespace with its own CNI configuration. */
async function withOwnConfiguration(machine: SegmentMachine): Promise<SegmentMachine> {
  const enter = await createBootNamespace(machine);
  return { ...machine, inside: (command) => machine.inside([...enter, ...command]) };
}

async function installPlugin(host: Host, subnet: string): Promise<void> {
  await host.sh(`
    mount -t tmpfs tmpfs ${configDirectory}
    echo '${configListOf(bridgePlugins(testDirectory(), subnet))}' > ${configDirectory}/10-bridge.conflist`);
}

/** Checks that a node without kubun's Service proxy attracts the traffic for an address that another proxy serves. */
async function expectPoolAddressOn(sites: Sites, host: Host): Promise<void> {
  const { name } = host.machine;
  const podIp = await sites.kubectl("get", "pod", name, "-o", "jsonpath={.status.podIP}");
  await host.sh(`echo '
    table ip foreign-proxy {
      chain in { type nat hook prerouting priority dstnat; ip daddr ${poolAddress} tcp dport 80 dnat to ${podIp}:8080; }
    }' | nft -f -`);
  await sites.apply(
    {
      apiVersion: "kubun.dev/v1alpha1",
      kind: "AddressPool",
      metadata: { name: "lan" },
      spec: { addresses: [poolAddress] },
    },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "balanced" },
      spec: {
        type: "LoadBalancer",
        loadBalancerIP: poolAddress,
        // Only the pod's node announces the address.
        externalTrafficPolicy: "Local",
        selector: { app: name },
        ports: [{ port: 80, targetPort: 8080 }],
      },
    },
  );
  const announcers = () => sites.kubectl("get", "service/balanced", "-o", "jsonpath={.metadata.annotations}");
  await eventually("the announcer", async () => (await announcers()).includes(`announced-by":"${name}"`), waitMs);
  expect(await eventually("the address answers", () => fetchBodyText(`http://${poolAddress}`), waitMs)).toBe(
    `${name}\n`,
  );
}
