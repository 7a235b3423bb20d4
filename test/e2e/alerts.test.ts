/** Tests alerts from three servers to Debian's Alertmanager and to a test webhook. */
import { expect, test } from "bun:test";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { startAlertmanager } from "../outside/programs.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

const waitMs = 180_000;
const alertmanager = `http://${gatewayAddress}:9093`;

async function activeAlerts(): Promise<readonly string[]> {
  const response = await fetch(`${alertmanager}/api/v2/alerts`, { proxy: false });
  return ((await response.json()) as { labels: { alertname: string } }[]).map(({ labels }) => labels.alertname);
}

test.skipIf(cannotRun(skipReason))(
  "alerts are sent once through a proxy, despite quorum loss and restarts",
  async () => {
    using segment = new NetworkSegment(3);
    await using _alertmanager = await startAlertmanager(":9093");
    const messages: string[] = [];
    // ntfy.example does not resolve, so its messages can arrive only through this proxy.
    await using proxy = Bun.serve({
      port: 0,
      async fetch(request) {
        if (request.headers.get("authorization") !== `Basic ${btoa("me:se cret")}`)
          return new Response(null, { status: 401 });
        messages.push(await request.text());
        return new Response();
      },
    });
    const count = (text: string) => messages.join("\n").split(text).length - 1;
    const arrives = (text: string) => eventually(text, async () => count(text) > 0, waitMs);
    const hasAlert = (name: string, is = true) =>
      eventually(name, async () => (await activeAlerts()).includes(name) === is, waitMs);

    await using stack = new AsyncDisposableStack();
    const variables = [`http_proxy=http://${gatewayAddress}:${proxy.port}`, `no_proxy=${gatewayAddress}`];
    const nodes = segment.machines.map(({ name, inside }) => {
      const flags = ["--node-name", name, "--runtime", "simulated", "--disable", "proxy,dns"];
      const wrap = (command: readonly string[]) =>
        inside(["env", "-u", "HTTP_PROXY", "-u", "NO_PROXY", ...variables, ...command]);
      return stack.use(new Cluster(flags, { bind: "0.0.0.0", wrap }));
    });
    const [first, ...others] = nodes as [Cluster, ...Cluster[]];
    const agent = async (...words: string[]) => {
      const { stdout, stderr } = await first.cli(words);
      return stdout + stderr;
    };
    await first.start();
    const token = (await first.cli(["token", "create", "--uses", "0"])).stdout.trim();
    for (const node of others) await node.join(segment.machines[0]!.address, token);

    await eventually("Alertmanager", activeAlerts);
    expect(await agent("alert", "add", "monitoring", alertmanager)).toContain("has accepted a test message");
    await hasAlert("KubunTest");
    expect(await agent("alert", "add", "phone", "http://me:wrong@ntfy.example/topic")).toContain("status 401");
    const status = () => agent("status", "--data-dir", first.dataDirectory);
    expect(await status()).toMatch(/AlertReceiver phone[^]*status 401/);
    expect(await agent("alert", "add", "phone", "http://me:se%20cret@ntfy.example/topic")).toContain("has accepted");
    expect(await status()).not.toContain("AlertReceiver");
    expect(await agent("alert", "list", "-o", "yaml")).not.toContain("topic");

    await first.must(["create", "service", "clusterip", "lonely", "--tcp", "80"]);
    await arrives("WARNING Service default/lonely");
    await hasAlert("ServiceWithoutEndpoints");

    await Promise.all(others.map((node) => node.stop()));
    await arrives("Server m1 cannot reach a majority");
    await hasAlert("StoreWithoutLeader");
    await first.stop();
    await Promise.all([first.start(), ...others.map((node) => node.join())]);
    await first.must(["delete", "service", "lonely"]);
    await arrives("RESOLVED Cluster store");
    await arrives("RESOLVED Service default/lonely");
    for (const name of ["StoreWithoutLeader", "ServiceWithoutEndpoints"]) await hasAlert(name, false);
    expect([count("Service default/lonely"), count("Cluster store")]).toEqual([2, 2]);

    for (const name of ["phone", "monitoring"]) await agent("alert", "remove", name);
    await eventually("no Secret", async () => !(await agent("get", "secrets", "-n", "kube-system")).includes("alert-"));
    expect(nodes.map(({ output }) => output).join()).not.toContain("topic");
  },
);
