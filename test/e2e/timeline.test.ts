/** Tests the timeline, alerts about applications and heartbeats with real nodes. */
import { expect, test } from "bun:test";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

const waitMs = 120_000;

test.skipIf(cannotRun(skipReason))(
  "the loss of an application's node is sent, and is on the timeline after a restart",
  async () => {
    using segment = new NetworkSegment(2);
    const requests: string[] = [];
    await using receiver = Bun.serve({
      port: 0,
      async fetch(request) {
        requests.push(`${request.method} ${await request.text()}`);
        return new Response();
      },
    });
    await using stack = new AsyncDisposableStack();
    const [first, second] = segment.machines.map(({ name, inside }) => {
      const flags = ["--node-name", name, "--runtime", "simulated", "--disable", "proxy,dns"];
      const wrap = (command: readonly string[]) => inside(["env", "NO_PROXY=*", "no_proxy=*", ...command]);
      return stack.use(new Cluster(flags, { bind: "0.0.0.0", wrap }));
    }) as [Cluster, Cluster];
    const agent = async (command: string) => (await first.cli(command.split(" "))).stdout;
    const history = async () => (await agent("status --history --since 1h")).replaceAll(/\s+/g, " ");
    await first.start();
    await second.join(segment.machines[0]!.address, (await agent("token create")).trim());
    const url = `http://${gatewayAddress}:${receiver.port}`;
    expect(await agent(`alert add alive ${url}/api/push/hush`)).toContain("has accepted");
    expect(requests[0]).toBe("GET ");
    expect(await agent(`alert add phone ${url}/hush --format ntfy`)).toContain("has accepted");
    await agent("cordon m1");
    await agent("deploy shop --image shop:1");

    second.agent!.kill("SIGKILL");
    const effect = "shop is down: it is on m2, which stopped responding at";
    await eventually("the alert", async () => (await history()).includes(`Sent to phone: ${effect}`), waitMs);
    expect(requests.join()).toContain(`POST ${effect}`);
    expect(await agent("status")).toContain(effect);

    await first.stop();
    await first.start();
    await second.join();
    await eventually("the end of all problems", async () => !(await history()).includes("ongoing"), waitMs);
    const text = await history();
    // A scan may also catch the pod while it restarts on the returned node, which is an entry with another cause.
    expect(text.match(/Release 1 by|The pod is on node m2, which is down/g), text).toHaveLength(2);
    expect(text).toContain("CRITICAL Deployment default/shop, cleared");
    expect(text).toContain("shop is down: it is on m2");
    expect(await agent("status --history -o json")).not.toContain("hush");
  },
);
