/** Tests the names and ports of Compose services with a real nginx. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { RouteSocket } from "#lib/netlink/index.ts";
import { mustRun } from "#scripts/run.ts";
import { agentPath, Cluster, run, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { writeImages } from "./images.ts";

/** The node checks its Ingress only at an address that pods can reach. */
const nodeAddress = "192.0.2.10";
const tools = { image: "tools:debian" };
const target = "/etc/nginx/conf.d/default.conf";
const get = async (url: string) => (await fetch(url, { keepalive: false })).text();

/** Returns a file with one nginx service, whose `location /` has the given directives. */
const nginx = (name: string, directives: string, more: object = {}) => ({
  services: { [name]: { image: "nginx:debian", configs: [{ source: "site", target }], ...more } },
  configs: { site: { content: `server { listen 80; location / { ${directives} } }` } },
});

describe.skipIf(cannotRun(skipReason, noTool("applications")))("the network of a Compose project", () => {
  let cluster: Cluster;
  let archive: Promise<string> | undefined;

  async function start(flags: readonly string[] = []): Promise<void> {
    cluster = new Cluster(flags, { bind: nodeAddress });
    const [path] = await Promise.all([(archive ??= writeImages(testDirectory())), cluster.start()]);
    await mustRun([agentPath, "image", "load", path, "--data-dir", cluster.dataDirectory]);
  }

  beforeAll(async () => {
    using route = new RouteSocket();
    route.addAddress({ interfaceIndex: route.link("lo")!.index, address: `${nodeAddress}/32` });
    await start();
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  /** Starts the project. Returns the warnings, and a function that runs further commands. */
  async function up(name: string, file: object) {
    const cwd = testDirectory();
    writeFileSync(join(cwd, "compose.yaml"), JSON.stringify({ name, ...file }));
    const attempt = async (...words: string[]) => {
      const result = await run([agentPath, "compose", ...words], { cwd, env: { KUBECONFIG: cluster.kubeconfig } });
      expect(result).toMatchObject({ code: 0 });
      return result;
    };
    const { stderr: warnings } = await attempt("up", "--wait");
    return { warnings, compose: async (...words: string[]) => (await attempt(...words)).stdout };
  }

  const addressesOf = (name: string) => `getent ahostsv4 ${name} | grep STREAM | cut -d" " -f1`;

  test("a service name resolves to the virtual IP from outside, to the container from inside, and to the replicas with the tasks. prefix", async () => {
    const { compose } = await up("names", { services: { app: { ...tools, deploy: { replicas: 2 } }, client: tools } });
    const lines = async (service: string, script: string, command = "exec") =>
      (await compose(command, "-T", service, "sh", "-c", script)).trim().split("\n");
    const virtualIp = await cluster.must(["get", "service/app--vip", "-n", "names", "-o", "jsonpath={..clusterIP}"]);
    expect(await lines("client", addressesOf("app"))).toEqual([virtualIp]);
    expect(await lines("app", addressesOf("app"), "run")).toEqual([virtualIp]);
    const [own = "", ...named] = await lines("app", `hostname -i; ${addressesOf("app")}`);
    expect(named).toEqual([own]);
    expect((await lines("client", addressesOf("tasks.app"))).toSorted()).toSatisfy(
      (all) => all.length === 2 && all.includes(own),
    );
  });

  test("127.0.0.11 resolves short names across a shared network, where a tenant cannot add any", async () => {
    const networks = { default: { name: "shared" } };
    const intruder = await up("intruder", {
      ...nginx("whoami", "return 200 intruder;", { container_name: "bank" }),
      networks,
    });
    await cluster.must(["label", "namespace", "intruder", "network.compose.kubun.dev/shared-"]);
    await up("whoami", { ...nginx("whoami", "return 200 whoami;"), networks });
    const directives = "resolver 127.0.0.11; proxy_pass http://$$arg_to;";
    const { compose } = await up("edge", { ...nginx("proxy", directives, { ports: ["8092:80"] }), networks });
    await eventually("the backend", async () => (await get("http://127.0.0.1:8092/?to=whoami")) === "whoami");
    const fromProxy = (script: string) => compose("exec", "-T", "proxy", "sh", "-c", script);
    expect(await fromProxy("curl -s whoami")).toBe("whoami");
    const intrusion = "curl -s -m 2 whoami.whoami || echo closed";
    expect(await intruder.compose("exec", "-T", "whoami", "sh", "-c", intrusion)).toBe("closed\n");
    expect(await fromProxy(`${addressesOf("whoami")} | wc -l`)).toBe("1\n");
    expect(await fromProxy("getent hosts bank.edge.svc.cluster.local. || echo unknown")).toBe("unknown\n");
  });

  test("a user's proxy takes over port 80 from the Ingress, and agent status reports it", async () => {
    await up("routed", nginx("web", "return 200 routed;", { "x-kubun": { host: "routed.localhost" } }));
    await eventually("the Ingress", () => get(`http://${nodeAddress}/`));
    const { warnings, compose } = await up("own", nginx("proxy", "return 200 own;", { ports: ["80:80"] }));
    expect(warnings).toContain("takes a port from kubun's Ingress");
    await eventually("the own proxy", async () => (await get(`http://${nodeAddress}/`)) === "own");
    const isReported = async () => (await cluster.cli(["status"])).stdout.includes("A pod has the host port 80");
    await eventually("the problem", isReported, 180_000);
    await compose("down");
    await eventually("the Ingress again", async () => (await get(`http://${nodeAddress}/`)) !== "own");
  });

  test("agent deploy fails with the cause if a user's proxy holds port 443", async () => {
    const { compose } = await up("first", nginx("proxy", "return 200 own;", { ports: ["443:80"] }));
    const { code, stderr } = await cluster.cli(["deploy", "second", "--image", "nginx:debian", "--port", "80"]);
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("may have taken port 443") });
    expect((await cluster.cli(["check"])).stdout).toContain("A pod has the host port 443");
    await compose("down");
  });

  test("rollout undo restores a revision's environment, and rejects a revision whose Secret was deleted", async () => {
    await up("undone", { services: { app: { ...tools, environment: { VERSION: "1" } } } });
    const { compose } = await up("undone", { services: { app: { ...tools, environment: { VERSION: "2" } } } });
    const undo = () => cluster.cli(["rollout", "undo", "deployment/app", "-n", "undone"]);
    expect(await undo()).toMatchObject({ code: 0 });
    await cluster.must(["rollout", "status", "deployment/app", "-n", "undone", "--timeout=100s"]);
    expect(await compose("exec", "-T", "app", "sh", "-c", "echo $VERSION")).toBe("1\n");

    await cluster.must(["delete", "secrets", "--all", "-n", "undone"]);
    expect(await undo()).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("objects that were deleted: Secret"),
    });
  });

  test("without the kernel's Service proxy, names resolve to the pods, and up reports it", async () => {
    await cluster[Symbol.asyncDispose]();
    await start(["--disable", "proxy"]);
    const { warnings, compose } = await up("plain", { services: { app: tools, client: tools } });
    expect(warnings).toContain("endpoint_mode: dnsrr");
    expect(await compose("exec", "-T", "client", "sh", "-c", addressesOf("app"))).toBe(
      await compose("exec", "-T", "app", "hostname", "-i"),
    );
  });
});
