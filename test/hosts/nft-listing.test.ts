/** Administrators save a host's rules with `nft list ruleset`, and firewalld reads them with the same library. */
import { describe, expect, test } from "bun:test";
import { cidrOf, formatCidr, ipFamilies } from "#lib/base/index.ts";
import { NftSocket } from "#lib/netlink/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { ensureDnsRedirect } from "#node/dns/redirect.ts";
import { forwardGuardBatch } from "#node/network/forward-guard.ts";
import { RecentDestinations } from "#node/network/io.ts";
import { overlayBatch } from "#node/network/overlay-rules.ts";
import { podNetworkTableBatch } from "#node/network/rules.ts";
import type { SetDefinition } from "#node/policy/allow-rules.ts";
import { NftPolicyTable } from "#node/policy/nft-policy-table.ts";
import { NftDataplane } from "#node/proxy/dataplanes/nftables.ts";
import { NftPacketCounters } from "#node/proxy/dataplanes/packet-counters.ts";
import type { Frontend } from "#node/proxy/plan.ts";
import { mustRun } from "#scripts/run.ts";
import { cannotRun, noRoot } from "../support/skip.ts";

const { log } = createSystemWorld({ level: "error" });
const prefixes = { IPv4: (net: number) => `10.${net}.0.`, IPv6: (net: number) => `fd00:${net}::` };

describe.skipIf(cannotRun(noRoot))("the nft command", () => {
  test.each([...ipFamilies])(
    "reads back the rules of Services, pods, tunnels, DNS and policies for %s",
    async (family) => {
      await mustRun(["nft", "flush", "ruleset"]);
      const at = (net: number, host: number) => prefixes[family](net) + host;
      const rangeOf = (net: number) => cidrOf(`${at(net, 0)}/${family === "IPv4" ? 24 : 112}`);
      const podCidr = rangeOf(42);
      const serviceCidr = rangeOf(43);
      const pod = at(42, 2);

      const endpoints = [2, 3].map((host) => ({ address: at(42, host), port: 8080, local: true }));
      const target = { type: "endpoints", endpoints } as const;
      const variants: readonly Partial<Frontend>[] = [
        {},
        { address: "", skipsLoopback: true },
        { affinitySeconds: 600, internalTarget: target },
        { target: { type: "reject" } },
        { target: { type: "drop" }, internalTarget: target },
        { sourceRanges: [`${at(9, 0)}/24`], yieldsToHostListeners: true },
        { protocol: "ALL" },
        { protocol: "ALL", address: at(43, 2), target: { type: "reject" } },
      ];
      const frontends = variants.map((variant, index): Frontend => {
        const { address = at(43, 1) } = variant;
        const port = 80 + index;
        return {
          key: `${address}/TCP/${port}`,
          address,
          protocol: "TCP",
          port,
          servicePort: "",
          affinitySeconds: 0,
          target,
          ...variant,
        };
      });
      const layout = { table: "kubun", family, clusterCidr: podCidr, serviceCidr, markBit: 0x4000 };
      await new NftDataplane({ ...layout, seesSockets: true, log }).replace(frontends);
      new NftPacketCounters(family).replace(new Map([["web", frontends]]));
      using destinations = new RecentDestinations(serviceCidr);
      destinations.read(podCidr);

      using socket = new NftSocket(family);
      const portMappings = [{ protocol: "TCP", containerPort: 80, hostPort: 8080, hostIp: "" }] as const;
      const network = { table: "kubun-pods", devicePrefix: "kub", podCidr, clusterCidr: podCidr };
      const directRoutes = [{ podCidr: formatCidr(rangeOf(46)), source: at(9, 4) }];
      socket.commit(
        podNetworkTableBatch({ ...network, directRoutes }, [{ sandboxId: "a", addresses: [pod], portMappings }]),
      );
      const guard = { ...network, table: "kubun-forward", serviceCidr, routedNetworks: [rangeOf(9)] };
      socket.commit(forwardGuardBatch({ ...guard, lanBridges: [1], guardsForwarding: true }));
      const overlay = {
        devices: { vxlan: "kub-vxlan", wireguard: "kub-wg" },
        podCidrs: [podCidr],
        clusterCidrs: [podCidr],
      };
      const peers = [
        {
          podCidr: formatCidr(rangeOf(44)),
          encapsulation: "vxlan",
          address: at(9, 1),
          port: 4000,
          nodeAddress: at(8, 1),
        },
        { podCidr: formatCidr(rangeOf(45)), encapsulation: "wireguard", address: at(9, 2) },
      ] as const;
      socket.commit(overlayBatch(family, overlay, peers));
      ensureDnsRedirect(at(43, 10));

      const ranges = [{ first: podCidr.value, last: podCidr.value + 9n }];
      const definitions = [
        { type: "pods" },
        { type: "blocks", ranges },
        { type: "namedPorts" },
        { type: "ports", ranges: [{ first: 6n * 65_536n + 80n, last: 6n * 65_536n + 90n }] },
      ] as SetDefinition[];
      const members = {
        pods: [{ address: pod }],
        namedPorts: [{ address: pod, port: { protocol: "TCP", number: 80 } }],
      } as const;
      const newSets = definitions.map((definition) => ({
        name: `set-${definition.type}`,
        definition,
        members: members[definition.type as keyof typeof members] ?? [],
      }));
      const rules = [0, 1].map((index) => ({ peers: newSets[index]!, ports: newSets[index + 2]! }));
      const chain = { name: "ingress-1", direction: "ingress", rules } as const;
      const pods = [{ address: pod, before: undefined, after: { ingress: chain } }];
      const all = { newSets, newChains: [chain], members: [], pods, oldChains: [], oldSets: [] };
      new NftPolicyTable({ family, dnsAddress: at(43, 10) }).replace(all);

      const listing = await mustRun(["nft", "--stateless", "list", "ruleset"]);
      await mustRun(["nft", "--json", "list", "ruleset"]);
      await mustRun(["nft", "-f", "-"], { stdin: `flush ruleset\n${listing}` });
      expect(await mustRun(["nft", "--stateless", "list", "ruleset"])).toBe(listing);
    },
  );
});
