/** The kernel's WireGuard, with Debian's kernel. One of its peers is wireguard-go. */
import { expect, test } from "bun:test";
import { cannotRun, noTool } from "../support/skip.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const sources = ["src", "test", "scripts", "node_modules", "package.json", "bunfig.toml"];

test.skipIf(cannotRun(noVirtualMachine(), noTool("guest-network")))(
  "the tests of encrypted paths pass with the kernel's WireGuard",
  async () => {
    const files = Object.fromEntries(sources.map((path) => [`/kubun/${path}`, path]));
    await using machine = await VirtualMachine.boot({ files, tools: ["guest-network"], memoryMebibytes: 1024 });
    const output = await machine.sh(
      "modprobe tun; cd /kubun; unshare --net node_modules/.bin/bun test ./test/hosts/mesh/wireguard.test.ts 2>&1",
    );
    expect(output).toContain("(pass) WireGuard in the kernel > joins nodes behind NAT");
  },
  emulationMsMax,
);
