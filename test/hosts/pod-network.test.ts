/** Tests pod network paths between real agents. `mesh` covers many more topologies with lightweight nodes. */
import { describe, expect } from "bun:test";
import { kernelHasWireGuard } from "#lib/netlink/index.ts";
import { skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { suggestedCommandIn, waitForHealthyHost, waitForHostProblem, waitForPeerPath, waitMs } from "./expectations.ts";
import type { Host } from "./host.ts";
import { testWithSites } from "./sites.ts";

const patient = ["--node-lease-duration-seconds", "60"];

/** Connects to the first node's API through its pod network address. */
const reachesFirst = (host: Host) =>
  host.sh("curl --silent --insecure --noproxy '*' --max-time 3 https://10.42.0.1:6443/version");

describe.skipIf(cannotRun(skipReason))("the pod network", () => {
  testWithSites("reports remedies for a blocked port and missing WireGuard, and sends no cleartext", async (sites) => {
    const server = sites.host(sites.internet.machine(), ...patient);
    const home = await sites.internet.site("home");
    const worker = sites.host(home.machines[0]!, ...patient, "--pod-network", "vxlan");
    await server.sh("ufw --force enable; ufw allow 6443/tcp");
    await server.node.start();
    await sites.join(worker, server.address);
    await server.sh(suggestedCommandIn((await waitForHostProblem(server, /no UDP passes.*On m1, run: ufw/)).remedy));
    await eventually("the tunnel", () => reachesFirst(worker), waitMs);
    await waitForPeerPath(worker, /home1 +m1 +vxlan, not encrypted +1450\n.*NOT ENCRYPTED/);

    await worker.node.stop();
    worker.flags.splice(-1, 1, "wireguard");
    const program = Bun.which("wireguard-go")!;
    await worker.sh(`mount --bind /dev/null ${program}`);
    await worker.node.join();
    if (!kernelHasWireGuard()) {
      await waitForHostProblem(server, /home1 has no WireGuard.*install the wireguard-go package/);
      await expect(worker.sh("ip route get 10.42.0.1")).rejects.toThrow();
    }
    await worker.sh(`umount ${program}`);
    await waitForPeerPath(server, /home1 +m1 +wireguard +1440/);
    await waitForHealthyHost(server);
    await eventually("the encrypted tunnel", () => reachesFirst(worker), waitMs);

    // The first byte of every WireGuard message is less than 5.
    await home.sh("nft add rule ip router through meta l4proto udp @th,64,8 lt 5 drop");
    await waitForHostProblem(server, /WireGuard does not.*filters that protocol/);
    await home.sh("nft flush chain ip router through");
    await waitForHealthyHost(server);
    await worker.node.stop();
    await reachesFirst(worker);
  });
});
