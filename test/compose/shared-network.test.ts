/** `network_mode: service:NAME`, and other stacks of home labs, with real containers. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { Cluster, skipReason } from "../e2e/harness.ts";
import { busyboxImage, importBusybox } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { askProxy, composeProject } from "./project.ts";

const running = (script: string, more: object = {}) => ({
  image: busyboxImage,
  command: ["sh", "-c", script],
  stop_grace_period: "1s",
  ...more,
});
const serving = (text: string) => `echo ${text} > /tmp/index.html; exec httpd -f -p 80 -h /tmp`;

describe.skipIf(cannotRun(skipReason))("a home lab", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("a service has no way out while the owner of its network is down, and returns with it", async () => {
    const { write, must, attempt } = composeProject(cluster, "media");
    // Like a VPN client, it changes the network and the resolver, and cannot start on its own leftovers.
    const tunnel = "ip address add 198.51.100.1/32 dev lo && echo '# tunnel' >> /etc/resolv.conf && touch /tmp/on";
    const vpn = running(`${tunnel}; while [ -e /tmp/on ]; do sleep 0.1; done`, {
      cap_add: ["NET_ADMIN"],
      ports: ["8099:80"],
    });
    const app = running(serving("app"), {
      network_mode: "service:vpn",
      volumes: ["data:/data"],
      "x-kubun": { host: "app.localhost" },
    });
    const writeWith = (more: object) =>
      write({
        services: { vpn: { ...vpn, ...more }, app, outside: running(serving("outside")) },
        volumes: { data: null },
      });
    writeWith({});
    await must("up", "--wait");
    const outside = await cluster.must([
      "get",
      "service/outside--vip",
      "-n",
      "media",
      "-o",
      "jsonpath={.spec.clusterIP}",
    ]);
    const inApp = async (script: string) => (await attempt("exec", "-T", "app", "sh", "-c", script)).stdout;
    const isConnected = async () => {
      const seen = await inApp(`ip address | grep -c 198.51; grep -c tunnel /etc/resolv.conf; wget -qO- ${outside}`);
      return seen === "1\n1\noutside\n" && (await askProxy("https://app.localhost/")) === "app 200";
    };
    const isCutOff = async () => (await inApp(`ip route | wc -l; wget -qO- -T 1 ${outside}`)) === "0\n";
    await eventually("it uses the tunnel", isConnected);
    expect(await (await fetch("http://127.0.0.1:8099/", { proxy: false })).text()).toBe("app\n");
    expect((await must("run", "--rm", "-T", "app", "wget", "-qO-", "198.51.100.1")).stdout).toBe("app\n");
    expect((await cluster.cli(["status", "-n", "media"])).stdout).not.toMatch(/critical/i);

    await attempt("exec", "-T", "vpn", "rm", "/tmp/on");
    await eventually("a crash cuts it off", isCutOff);
    await must("start", "vpn");
    await eventually("it returns after the crash", isConnected);
    await must("stop", "vpn");
    expect(await isCutOff()).toBe(true);
    await must("start", "vpn");
    await eventually("it returns after the stop", isConnected);
    writeWith({ environment: { SERVER: "b" } });
    await must("up", "--wait");
    await eventually("it follows an update", isConnected);

    const instance = () =>
      cluster.must([
        "get",
        "pods",
        "-n",
        "media",
        "-o",
        "jsonpath={.items[*].status.containerStatuses[0].containerID}",
      ]);
    const before = await instance();
    await cluster.crash();
    await cluster.start();
    await eventually("it survives a restart of the agent", isConnected);
    expect(await instance()).toBe(before);
  });

  test("failed requests are listed with their causes, also during maintenance", async () => {
    const { write, must } = composeProject(cluster, "site");
    const writeWith = (more: object) =>
      write({ services: { web: running(serving("site"), { "x-kubun": { host: "site.localhost", ...more } }) } });
    writeWith({});
    await must("up", "--wait");
    await askProxy("https://site.localhost/missing?token=secret");
    writeWith({ maintenance: "Back at noon." });
    await must("up", "--wait");
    await eventually("the page", async () => (await askProxy("https://site.localhost/")).endsWith("Back at noon. 503"));
    expect((await must("logs", "--failed-requests", "web")).stdout).toMatch(
      /web +404 +GET site.localhost\/missing +127.0.0.1 +the application's own response\n.*503 .*Back at noon/,
    );
  });

  test("a rollback can keep a route's password", async () => {
    const { write, must } = composeProject(cluster, "guarded");
    for (const password of ["old", "new"]) {
      write({ services: { web: running(serving(password), { "x-kubun": { host: "guarded.localhost", password } }) } });
      await must("up", "--wait");
    }
    await must("rollback", "--keep-env");
    await eventually(
      "the old site",
      async () => (await askProxy("https://admin:new@guarded.localhost/")) === "old 200",
    );
    expect(await askProxy("https://admin:old@guarded.localhost/")).toEndWith("401");
  });

  test("a directory gives its devices, a missing device is not created, and nothing suggests Kubernetes", async () => {
    const { write, must, attempt } = composeProject(cluster, "devices");
    write({ services: { app: running(serving(""), { devices: ["/dev/net:/dev/bus/net"] }) } });
    await must("up", "--wait");
    const { stdout } = await must("exec", "-T", "app", "sh", "-c", ": < /dev/bus/net/tun && env");
    expect(stdout).not.toContain("KUBERNETES_");

    const missing = `${testDirectory()}/unplugged`;
    write({ services: { app: running(serving(""), { devices: [`${missing}:/dev/stick`] }) } });
    expect((await attempt("up", "--wait", "--yes")).stderr).toContain(`the node has no device ${missing}`);
    expect(existsSync(missing)).toBe(false);
  });

  test("the advice for an external secret works, and a ulimit is named with the node's limit", async () => {
    const { write, must, attempt } = composeProject(cluster, "advice");
    const writeWith = (more: object) =>
      write({
        services: { web: running(serving(""), { secrets: ["db_key"], ...more }) },
        secrets: { db_key: { external: true } },
      });
    writeWith({});
    const [, command] = /run "agent (create .*?)"/.exec((await attempt("up", "-d")).stderr)!;
    await cluster.must(command!.replace("FILE", import.meta.path).split(" "));
    await must("up", "-d");
    writeWith({ ulimits: { nofile: 2 ** 31 } });
    expect((await attempt("up", "-d")).stderr).toMatch(/ulimit nofile .*the node's limit is \d+/);
  });
});
