/** Takes an application through its life on two nodes. The expectations are the same with and without a hostile namespace. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient, resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Problem } from "#api/problems/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import type { Release } from "#features/releases/api/index.ts";
import { gatewayAddress, NetworkSegment } from "#lab/chaos/segment.ts";
import { SeededRandom } from "#lab/sim/index.ts";
import { agentPath, Cluster, run } from "../../e2e/harness.ts";
import { importBusybox, importWithSymlinks } from "../../e2e/images.ts";
import { eventually } from "../../support/eventually.ts";
import { firstSeed } from "../../support/seed.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { marker, shop, writeCheckout } from "./application.ts";
import { editableResources, fillHostileNamespace, hostileNamespace, readEverything } from "./hostile-namespace.ts";
import { forgedLine, HostileObjects, intruderName } from "./hostile-objects.ts";

const { pods } = resourceReferences;
const waitMs = 180_000;

export function testApplicationLife({ isAttacked }: { readonly isAttacked: boolean }): void {
  const stack = new AsyncDisposableStack();
  const alerts: string[] = [];
  const outputs: string[] = [];
  let segment: NetworkSegment;
  let server: Cluster;
  let worker: Cluster;
  let home: string;

  /** Runs a command in the administrator's checkout. */
  async function attempt(...words: string[]) {
    const env = { KUBECONFIG: server.kubeconfig, DEPLOY_TOKEN: `${marker}-token`, RESTIC_PASSWORD: `${marker}-backup` };
    const options = { cwd: join(home, shop.namespace), env, timeoutMs: 480_000 };
    const result = await run(segment.machines[0]!.inside([agentPath, ...words]), options);
    outputs.push(result.stdout, result.stderr);
    return result;
  }

  async function agent(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await attempt(...words);
    expect(code, `agent ${words.join(" ")}\n${stderr}${stdout.slice(0, 5000)}`).toBe(0);
    return stdout;
  }

  /** A cluster-wide command may fail, but only by naming the hostile objects that it has skipped. */
  async function clusterWide(...words: string[]): Promise<string> {
    if (!isAttacked) return agent(...words);
    const { code, stdout, stderr } = await attempt(...words);
    if (code !== 0) expect(stdout + stderr).toContain(hostileNamespace);
    return stdout;
  }

  const clientOf = (user: string): Client =>
    createClient({
      userAgent: "test",
      transport(request) {
        request.headers.set("Impersonate-User", user);
        return server.fetch(request);
      },
    });

  async function visit(url: string, ca?: string): Promise<string> {
    const tls = { serverName: shop.host, ca, rejectUnauthorized: ca !== undefined };
    const options = { headers: { host: shop.host }, tls, keepalive: false, signal: AbortSignal.timeout(30_000) };
    const response = await fetch(url, { ...options, proxy: false } as BunFetchRequestInit);
    return response.ok ? (await response.text()).trim() : String(response.status);
  }

  /** Returns the answers of the site, its published port, and its protected path. */
  function visitAll(): Promise<string[]> {
    const { address } = segment.machines[0]!;
    const urls = [`https://${address}/index.html`, `http://${address}:${shop.port}/`, `https://${address}/admin`];
    return Promise.all(urls.map((url) => visit(url).catch(String)));
  }

  const serves = (text: string) =>
    eventually(text, async () => expect(await visitAll()).toEqual([text, text, "401"]) ?? true, waitMs);

  /** Fails if a visitor gets any other answer during the action. */
  async function whileServing(texts: readonly string[], action: () => Promise<unknown>): Promise<void> {
    const answers = new Set<string>();
    const done = Promise.allSettled([action()]);
    for (; Bun.peek.status(done) === "pending"; await Bun.sleep(300))
      for (const answer of await visitAll()) answers.add(answer);
    const [result] = await done;
    if (result.status === "rejected") throw result.reason;
    expect([...answers].filter((each) => ![...texts, "401"].includes(each))).toEqual([]);
    await serves(texts.at(-1)!);
  }

  const runningPods = async (namespace: string) =>
    (await server.client.list(pods, { namespace, fieldSelector: "status.phase=Running" })).items;
  const inService = (name: string, script: string) => agent("compose", "exec", "-T", name, "sh", "-c", script);
  const entriesAboutShop = () =>
    alerts.flatMap((each) => each.split("\n")).filter((line) => /^[A-Z]+ \w+ shop\//.test(line));

  beforeAll(async () => {
    segment = stack.use(new NetworkSegment(2));
    [server, worker] = segment.machines.map(({ name, address, inside }) => {
      const flags = ["--node-name", name, "--node-lease-duration-seconds", "40"];
      const wrap = (command: readonly string[]) => inside(["env", `no_proxy=${gatewayAddress}`, ...command]);
      return stack.use(new Cluster(flags, { bind: "0.0.0.0", address, wrap }));
    }) as [Cluster, Cluster];
    const receiver = stack.use(
      Bun.serve({
        port: 0,
        async fetch(request) {
          alerts.push(await request.text());
          return new Response();
        },
      }),
    );
    home = testDirectory();
    writeCheckout(home, "one");
    await server.start();
    await importBusybox(server);
    await importWithSymlinks(server, "kubun.local/unused:1", { unused: "bin" });
    await agent("compose", "env", "set", `PASSWORD=${marker}-database`);
    await agent("compose", "up", "--wait");
    await agent("user", "add", "viewer", "--role", "view", "-n", shop.namespace);
    writeFileSync(join(home, "tenant"), await agent("user", "add", "tenant", "--role", "edit", "-n", hostileNamespace));
    await agent("alert", "add", "phone", `http://${gatewayAddress}:${receiver.port}/${marker}`, "--format", "ntfy");
    await serves("one orders");
  });

  afterAll(() => stack.disposeAsync());

  if (isAttacked) {
    test("stored variables do not make the administrator upload a private file", async () => {
      const preview = ["compose", "-p", hostileNamespace];
      const asTenant = ["--kubeconfig", join(home, "tenant"), "--yes"];
      for (const [name, value] of Object.entries({ COMPOSE_PROFILES: "*", SITE_CONFIG: "./shop.kubeconfig" })) {
        const stored = await attempt(...preview, "env", "set", `${name}=${value}`, ...asTenant);
        const refusal = stored.code === 0 ? await attempt(...preview, "up", "-d") : stored;
        expect(refusal).toMatchObject({ code: 1, stderr: expect.stringContaining(name) });
        if (stored.code === 0) await agent(...preview, "env", "unset", name, ...asTenant);
      }
    });

    test("visitors do not notice the hostile namespace's arrival", async () => {
      const victims = await readEverything(server.client, shop.namespace);
      const system = await readEverything(server.client, "kube-system");
      const reserved = system.filter(({ kind }) => ["Secret", "ConfigMap", "Service", "Lease"].includes(kind!));
      const models = [...victims, ...reserved].filter(({ metadata }) => metadata.namespace);
      const hostile = new HostileObjects(new SeededRandom(firstSeed), models);
      const resources = await editableResources(server.client);
      await whileServing(["one orders"], () => fillHostileNamespace(clientOf("tenant"), resources, hostile));
    });

    test("a pod with the application's labels does not reach its database", async () => {
      const fetchRows = async (host: string) => {
        const command = ["timeout", "3", "wget", "-qO-", `${host}:${shop.databasePort}/rows`];
        return (await attempt("exec", "-n", hostileNamespace, intruderName, "--", ...command)).stdout;
      };
      await eventually("the intruder runs", async () => (await fetchRows("127.0.0.1")) === "hostile\n", waitMs);
      const database = (await runningPods(shop.namespace)).find(({ metadata }) => metadata.name.startsWith("db-"))!;
      const hosts = [database.status!.podIP!, `db.${shop.namespace}`];
      expect(await Promise.all(hosts.map(fetchRows))).toEqual(["", ""]);
    });
  }

  test("a deployment and a rollback lose no request", async () => {
    writeCheckout(home, "two");
    await whileServing(["one orders", "two orders"], () => agent("compose", "up", "--wait"));
    await whileServing(["two orders", "one orders"], () => agent("compose", "rollback", "--yes"));
    const history = JSON.parse(await agent("compose", "history", "-o", "json")) as Release[];
    expect(history.map(({ status, user }) => `${status} ${user}`)).toEqual(Array(3).fill("Succeeded kubernetes-admin"));
    expect(await clusterWide("compose", "ls")).toMatch(/^shop /m);
  });

  test("a backup is verified, and restores the database", async () => {
    await whileServing(["one orders"], async () => {
      await clusterWide("backup", "create", "--to", `node:m1:${home}/backups`);
      await clusterWide("backup", "verify");
    });
    await agent("backup", "restore", "-n", shop.namespace, "--as", "copy", "--yes");
    await agent("volume", "export", "data", join(home, "restored"), "-n", "copy");
    expect(await Bun.file(join(home, "restored/rows")).text()).toBe("orders\n");
  });

  test("prune removes the unused image, and keeps the application's", async () => {
    await clusterWide("image", "prune", "--all", "--yes");
    expect(new Set((await agent("image", "list")).match(/busybox|unused(?=:)/g))).toEqual(new Set(["busybox"]));
  });

  test("an outage is the application's first alert, and appears in the status", async () => {
    if (isAttacked) await eventually("hostile alerts", async () => alerts.join().includes(hostileNamespace), waitMs);
    expect(entriesAboutShop()).toEqual([]);
    await inService("web", "touch /tmp/outage");
    try {
      await eventually("the alert", async () => entriesAboutShop().length > 0, waitMs);
      expect(entriesAboutShop()).toEqual([expect.stringMatching(/^CRITICAL Deployment shop\/web/)]);
      expect((await attempt("status")).stdout).toContain("shop/web");
    } finally {
      await inService("web", "rm /tmp/outage");
    }
    await serves("one orders");
  });

  test("neither the tenant, a viewer nor the support archive has a marker", async () => {
    const markersIn = (objects: readonly KubeObject[]) =>
      objects.filter((each) => textOf(each).includes(marker)).map(({ kind, metadata }) => `${kind}/${metadata.name}`);
    expect(markersIn(await readEverything(server.client, shop.namespace))).not.toEqual([]);
    expect(markersIn(await readEverything(clientOf("viewer"), shop.namespace))).toEqual([]);
    for (const namespace of [hostileNamespace, shop.namespace, "kube-system", "kube-public"])
      expect(markersIn(await readEverything(clientOf("tenant"), namespace))).toEqual([]);

    const archive = join(home, "support.tar.gz");
    await clusterWide("support", archive, "--data-dir", server.dataDirectory);
    const { stdout: content } = await run(["tar", "-xzOf", archive]);
    expect([content.includes(`"namespace": "${shop.namespace}"`), content.includes(marker)]).toEqual([true, false]);
  });

  test("a rotation replaces the site's key, and lists the application's Secrets", async () => {
    const oldCa = await agent("certs", "ingress-ca");
    await whileServing(["one orders"], async () => {
      const report = await clusterWide("rotate-credentials", "--yes", "--data-dir", server.dataDirectory);
      expect(report).toContain(`${shop.namespace}/`);
    });
    const newCa = await agent("certs", "ingress-ca");
    expect(newCa).not.toBe(oldCa);
    await eventually("the new certificate", () => visit(`https://${segment.machines[0]!.address}/`, newCa));
  });

  test("a drain moves the application with its data, and succeeds only if no pod remains", async () => {
    await worker.join(segment.machines[0]!.address, (await agent("token", "create", "--role", "worker")).trim());
    const drain = ["drain", "m1", "--force", "--ignore-daemonsets", "--delete-emptydir-data"];
    const { code, stderr } = await attempt(...drain);
    const nodes = async () => (await runningPods(shop.namespace)).map(({ spec }) => spec.nodeName).join();
    await eventually("the application has moved", async () => (await nodes()) === "m2,m2,m2", waitMs);
    expect([code, stderr.includes(`${hostileNamespace}/${intruderName}`)], stderr).toEqual([
      Number(isAttacked),
      isAttacked,
    ]);
    await serves("one orders");
  });

  test("no alert and no command's output has a forged line or a control character", () => {
    const lines = [...outputs, ...alerts].flatMap((each) => each.split("\n"));
    const isForged = (line: string) =>
      line.trimStart().startsWith(forgedLine) || /(?!\t)[\p{Cc}\p{Bidi_C}]/u.test(line);
    expect(lines.filter(isForged).slice(0, 3)).toEqual([]);
  });

  test("the application has no problem in the end", async () => {
    const problems = async () => {
      const { stdout } = await attempt("status", "-n", shop.namespace, "-o", "json");
      return (JSON.parse(stdout) as { problems: Problem[] }).problems;
    };
    await eventually("no problems", async () => expect(await problems()).toEqual([]) ?? true, waitMs);
  });
}

function textOf(object: KubeObject & { readonly binaryData?: Secret["data"] }): string {
  const encoded = object.kind === "Secret" ? (object as Secret).data : object.binaryData;
  return [JSON.stringify(object), ...Object.values(encoded ?? {}).map(atob)].join();
}
