/** Tests kernel WireGuard on Debian's kernel. In each test, one of its peers is wireguard-go. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { skipReason } from "../e2e/harness.ts";
import { waitForPeerPath } from "../hosts/expectations.ts";
import { Sites } from "../hosts/sites.ts";
import { agentPath } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const sources = ["src", "cmd", "test", "scripts", "node_modules", "package.json", "bunfig.toml"];

describe.skipIf(cannotRun(skipReason, noVirtualMachine(), noTool("guest-network")))(
  "with the kernel's WireGuard",
  () => {
    let machine: VirtualMachine;

    beforeAll(async () => {
      const files = {
        "/root/agent": agentPath,
        ...Object.fromEntries(sources.map((path) => [`/kubun/${path}`, path])),
      };
      machine = await VirtualMachine.boot({ files, tools: ["guest-network"], memoryMebibytes: 1024 });
    }, emulationMsMax);
    afterAll(() => machine?.[Symbol.asyncDispose]());

    test(
      "the pod network encryption tests pass",
      async () => {
        const command = "unshare --net node_modules/.bin/bun test --bail ./test/hosts/mesh/wireguard.test.ts";
        const output = await machine.sh(`modprobe tun; cd /kubun; ${command} 2>&1`);
        expect(output).toContain("(pass) WireGuard in the kernel > ");
      },
      emulationMsMax,
    );

    test(
      "a worker behind QEMU's NAT reaches an external server's pod network",
      async () => {
        await using sites = new Sites();
        const server = sites.host(sites.internet.machine(), "--pod-network", "wireguard");
        await server.node.start();
        const token = (await server.node.cli(["token", "create", "--role", "worker"])).stdout.trim();
        const flags = `--token ${token} --node-name guest --disable ingress,dns --node-lease-duration-seconds 300`;
        // The VM's clock falls behind, so it starts ahead.
        await machine.sh(
          `date -s @${Math.round(Date.now() / 1000) + 30}; systemd-run --unit agent /root/agent join ${server.address} ${flags}`,
        );
        const ping = "busybox ping -c 1 -s 1400 -W 2 10.42.0.255 || { journalctl --unit agent --lines 20; false; }";
        await eventually("the echo of the server's probe", () => machine.sh(ping), emulationMsMax / 4, 10_000);
        expect(await machine.sh("ip link show type wireguard")).toContain("-wg");
        await waitForPeerPath(server, /m1 +guest +wireguard +1440/);
        await machine.sh(`systemctl kill --signal KILL agent; ${ping}`);
      },
      emulationMsMax,
    );
  },
);
