/** Pod traffic between public addresses is encrypted, or is a problem. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { kernelHasWireGuard } from "#lib/netlink/index.ts";
import { mustRun } from "#scripts/run.ts";
import { skipReason } from "../e2e/harness.ts";
import { cannotRun } from "../support/skip.ts";
import { waitForHealthyHost, waitForHostProblem, waitForPeerPath } from "./expectations.ts";
import { Host } from "./host.ts";

const reason = skipReason || (kernelHasWireGuard() && "the kernel's WireGuard cannot be hidden");

test.skipIf(cannotRun(reason))("nodes with public addresses need WireGuard, also after an upgrade", async () => {
  const program = Bun.which("wireguard-go")!;
  await mustRun(["mount", "--bind", "/dev/null", program]);
  using segment = new NetworkSegment(2);
  await using stack = new AsyncDisposableStack();
  const hosts = segment.machines.map((machine) => stack.use(new Host(machine)));
  const [first, second] = hosts as [Host, Host];
  for (const host of hosts) {
    host.address = `203.0.113.${host.machine.number}`;
    await host.sh(
      `ip address flush dev eth0; ip address add ${host.address}/24 dev eth0; ip route add default dev eth0`,
    );
  }
  await first.node.start();
  await second.node.join(first.address, (await first.agent("token", "create", "--role", "worker")).stdout.trim());
  const { remedy } = await waitForHostProblem(first, /it would go unencrypted to a public address/);
  expect(remedy).toContain("install the wireguard-go package");
  await waitForPeerPath(first, /m1 +m2 +blocked/);

  for (const { node } of hosts) {
    await node.stop();
    const file = Bun.file(join(node.dataDirectory, "network", "paths.json"));
    await file.write(JSON.stringify({ ...(await file.json()), encryptsPublicPaths: undefined }));
    await node.start();
  }
  expect(await waitForHostProblem(first, /sends pod traffic unencrypted/)).toMatchObject({ severity: "critical" });
  await waitForPeerPath(first, /m1 +m2 +routes/);

  await mustRun(["umount", program]);
  await waitForPeerPath(first, /m1 +m2 +wireguard/);
  await waitForHealthyHost(first);
});
