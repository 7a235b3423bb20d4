/** Tests a real node's HTTP proxy: its errors when it fails closed, its privileges, and that it outlives its agent. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Resolver } from "node:dns/promises";
import { appendFileSync, copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { Agent, get } from "node:http";
import { join } from "node:path";
import type { Problem } from "#api/problems/index.ts";
import { architecture } from "#app/index.ts";
import { sha256OfFile } from "#cluster/upgrade/binaries.ts";
import { nginxPrefix } from "#features/ingress/api/routing/index.ts";
import { basicAuthHeader, sendRawRequest } from "../integration/ingress/raw-http.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { buildAgentImage } from "./images.ts";
import { processes } from "./node-inspection.ts";

const timeoutMs = 300_000;

describe.skipIf(cannotRun(skipReason))("the Ingress proxy", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    const binary = join(testDirectory(), "agent");
    copyFileSync(agentPath, binary);
    cluster = new Cluster([], { binary });
    await cluster.start();
    await buildAgentImage(cluster);
    await cluster.must(["apply", "-f", "examples/web.yaml"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=120s"]);
    await cluster.must(["create", "ingress", "web", "--rule=shop.test/*=web:80"]);
    await answers("shop.test", 200);
  }, timeoutMs);

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const answers = (host: string, status: number, headers = {}) =>
    eventually(
      `${host} answers ${status}`,
      async () => (await sendRawRequest(80, { host, headers })).status === status,
    );
  const problems = async () =>
    (JSON.parse((await cluster.cli(["status", "-o", "json"])).stdout) as { problems: readonly Problem[] }).problems;
  const problemWith = (code: string) =>
    eventually(code, async () => (await problems()).find((each) => each.code === code));
  const isWell = () => eventually("no problems", async () => (await problems()).length === 0);
  const hasEvent = (text: string) =>
    eventually(`an Event with ${text}`, async () => (await cluster.must(["get", "events"])).includes(text));
  const create = (name: string, ...flags: readonly string[]) =>
    cluster.kubectl(["create", "ingress", name, `--rule=${name}.test/*=web:80`, ...flags]);
  const proxies = () => processes().filter(({ command }) => command.endsWith(" part ingress"));

  test("a rejected annotation disables the route, and is reported in a warning, an Event and a problem", async () => {
    const name = `${nginxPrefix}server-snippet`;
    expect((await create("snippet", `--annotation=${name}=deny all;`)).stderr).toContain(name);
    await answers("snippet.test", 503);
    await hasEvent(name);
    expect(JSON.stringify(await problemWith("RouteAnnotationRejected"))).toContain(name);
    await cluster.must(["annotate", "ingress", "snippet", `${name}-`]);
    await answers("snippet.test", 200);
    await isWell();
  });

  test("a password-protected route is disabled whenever its Secret is missing", async () => {
    await create("admin", `--annotation=${nginxPrefix}auth-type=basic`, `--annotation=${nginxPrefix}auth-secret=users`);
    await answers("admin.test", 503);
    expect(JSON.stringify(await problemWith("RouteReferenceInvalid"))).toContain("default/users");
    await cluster.must(["create", "secret", "generic", "users", "--from-literal=auth=ada:{PLAIN}pass"]);
    await answers("admin.test", 401);
    await answers("admin.test", 200, basicAuthHeader("ada:pass"));
    await isWell();
    await cluster.must(["delete", "secret", "users"]);
    await answers("admin.test", 503, basicAuthHeader("ada:pass"));
    await cluster.must(["delete", "ingress", "admin"]);
  });

  test("an IngressClass without a controller is reported, and the suggested command makes kubun serve it", async () => {
    expect((await create("moved", "--class=nginx")).stderr).toContain("there is no IngressClass nginx");
    const { command = "" } = await problemWith("IngressClassWithoutController");
    expect(await cluster.cli(command.split(" ").slice(1))).toMatchObject({ code: 0 });
    await answers("moved.test", 200);
    await isWell();
  });

  test("only an administrator can give port 80 to a LoadBalancer, and the Ingress conflict is reported", async () => {
    await cluster.must(["expose", "deployment/web", "--name=taker", "--type=LoadBalancer", "--port=80"]);
    const { detail = "" } = await problemWith("ServiceWithoutAddress");
    await answers("none.test", 404);
    await cluster.must(/"kubectl (.*)"/.exec(detail)![1]!.split(" "));
    await problemWith("RoutePortConflict");
    await cluster.must(["delete", "service", "taker"]);
    await isWell();
  });

  test("a path that is not served as written causes a warning, and a dead auth service is not blamed on the node", async () => {
    const paths = [
      {
        path: "/admin(/|$)(.*)",
        pathType: "ImplementationSpecific",
        backend: { service: { name: "web", port: { number: 80 } } },
      },
    ];
    const spec = { rules: [{ host: "shop.test", http: { paths } }] };
    const stdin = JSON.stringify({
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata: { name: "text" },
      spec,
    });
    expect((await cluster.kubectl(["create", "-f", "-"], { stdin })).stderr).toContain(
      "needs the annotation use-regex",
    );
    expect((await cluster.kubectl(["create", "ingress", "zlate", "--rule=shop.test/*=web:80"])).stderr).toContain(
      "default/web",
    );
    await create("asks", `--annotation=${nginxPrefix}auth-url=http://localhost:1/`);
    await answers("asks.test", 503);
    expect(await problemWith("RouteDependencyUnavailable")).toMatchObject({ severity: "warning" });
    await cluster.must(["delete", "ingress", "text", "zlate", "asks"]);
    await isWell();
  });

  test("a wildcard keeps its subdomains from another namespace, until an administrator shares it", async () => {
    await cluster.must(["create", "ingress", "all", "--rule=*.corp.test/*=web:80"]);
    await answers("login.corp.test", 200);
    await cluster.must(["-n", "kube-public", "create", "ingress", "login", "--rule=login.corp.test/*=none:80"]);
    await problemWith("IngressHostConflict");
    await answers("login.corp.test", 200);
    const claim = /^(\S+) +\*\.corp/m.exec(await cluster.must(["get", "hostclaims"]))![1]!;
    await cluster.must([
      "patch",
      "hostclaim",
      claim,
      "--type=merge",
      '--patch={"spec":{"sharedWith":["kube-public"]}}',
    ]);
    await answers("login.corp.test", 503);
    await cluster.must(["-n", "kube-public", "delete", "ingress", "login"]);
    await isWell();
    await cluster.must(["delete", "ingress", "all"]);
  });

  test("a Gateway gets a port below 1024 only from an administrator", async () => {
    const spec = { gatewayClassName: "kubun", listeners: [{ name: "dns", port: 53, protocol: "HTTP" }] };
    const stdin = JSON.stringify({
      apiVersion: "gateway.networking.k8s.io/v1",
      kind: "Gateway",
      metadata: { name: "low" },
      spec,
    });
    await cluster.must(["create", "-f", "-"], { stdin });
    await eventually("a refusal", async () =>
      (await cluster.must(["get", "gateway/low", "-o", "json"])).includes("gateway-ports"),
    );
    await expect(sendRawRequest(53)).resolves.toMatchObject({ status: 0 });
    await cluster.must(["annotate", "ingressclass", "kubun", "kubun.dev/gateway-ports=53"]);
    await eventually("the port", async () => (await sendRawRequest(53)).status === 404);
    await cluster.must(["delete", "gateway", "low"]);
  });

  test("each thread of the proxy has its own user, no capability and a seccomp filter, and reads only named Secrets", async () => {
    const { pid } = proxies()[0]!;
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const status = readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8");
      for (const line of [/^Uid:(\t60800){4}$/m, /^CapPrm:\t0+$/m, /^NoNewPrivs:\t1$/m, /^Seccomp:\t2$/m]) {
        expect(status).toMatch(line);
      }
    }
    const asProxy = ["setpriv", "--reuid=60800", "--regid=60800", "--clear-groups"];
    expect((await run([...asProxy, "ls", cluster.dataDirectory])).stderr).toContain("Permission denied");
    await cluster.must(["create", "ingress", "safe", "--rule=safe.test/*=web:80,tls=named"]);
    const mayRead = async (what: string) =>
      (await cluster.kubectl(["auth", "can-i", "get", what, "--as=system:kube-proxy"])).stdout.trim();
    expect(await Promise.all(["secret/named", "secret/other", "secrets"].map(mayRead))).toEqual(["yes", "no", "no"]);
    await cluster.must(["delete", "ingress", "safe"]);
  });

  /** Counts request outcomes while `change` runs. Clients do not retry. */
  async function underLoad(change: () => Promise<unknown>): Promise<Readonly<Record<string, number>>> {
    const outcomes: Record<string, number> = {};
    const agent = new Agent({ keepAlive: true });
    const resolver = new Resolver({ timeout: 5_000, tries: 1 });
    resolver.setServers(["10.43.0.10"]);
    const ask = (path: string, through: Agent | false) =>
      new Promise((resolve, reject) => {
        const options = { host: "127.0.0.1", path, headers: { host: "shop.test" }, agent: through };
        get(options, (response) =>
          response
            .on("error", reject)
            .on("end", () => resolve(response.statusCode))
            .resume(),
        ).on("error", reject);
      });
    const clients = {
      "new connections": () => ask("/", false),
      "a kept connection": () => ask("/", agent),
      "slow requests": () => ask("/slow?ms=3000", false),
      TLS: async () => (await sendRawRequest(443, { host: "shop.test", tls: {} })).status,
      DNS: async () => (await resolver.resolve4("web.default.svc.cluster.local")).length,
    };
    let isOver = false;
    const running = Object.entries(clients).map(async ([name, once]) => {
      while (!isOver) {
        const outcome = `${name}: ${String(await once().catch((error: Error) => error.message))}`;
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
        // The sleep leaves CPU time for the node.
        await Bun.sleep(5);
      }
    });
    try {
      await change();
      await eventually("only the new proxy runs", async () => proxies().length === 1, 60_000);
    } finally {
      isOver = true;
      await Promise.all(running);
      agent.destroy();
    }
    return outcomes;
  }

  const noFailure = {
    "new connections: 200": expect.any(Number),
    "a kept connection: 200": expect.any(Number),
    "slow requests: 200": expect.any(Number),
    "TLS: 200": expect.any(Number),
    "DNS: 1": expect.any(Number),
  };
  const isReplaced = (pid: number) =>
    eventually("the old proxy has ended", async () => proxies().every((each) => each.pid !== pid), 60_000);

  test.each(["crash", "stop"] as const)(
    "no request and no DNS lookup fails during a %s and a start of the agent",
    async (end) => {
      const { pid } = proxies()[0]!;
      const outcomes = await underLoad(async () => {
        await cluster[end]();
        await cluster.start();
        await isReplaced(pid);
      });
      expect(outcomes).toEqual(noFailure);
    },
    timeoutMs,
  );

  test(
    "no request fails during an upgrade",
    async () => {
      const release = testDirectory();
      const name = `agent-linux-${architecture}`;
      copyFileSync(agentPath, join(release, name));
      appendFileSync(join(release, name), "next");
      writeFileSync(join(release, "SHA256SUMS"), `${await sha256OfFile(join(release, name))}  ${name}\n`);
      const { pid } = proxies()[0]!;
      const outcomes = await underLoad(async () => {
        expect(await cluster.cli(["upgrade", "--yes", release, "--min-healthy-time", "500ms"])).toMatchObject({
          code: 0,
        });
        await isReplaced(pid);
      });
      expect(outcomes).toEqual(noFailure);
    },
    timeoutMs,
  );

  test("agent reset terminates orphaned processes", async () => {
    await cluster[Symbol.asyncDispose]();
    expect(processes().filter(({ command }) => / part \w+$/.test(command))).toEqual([]);
  });
});
