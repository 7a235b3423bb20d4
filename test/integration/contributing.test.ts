/** Applies the examples in CONTRIBUTING.md verbatim to a copy of the sources, and uses what they add. */
import { expect, test } from "bun:test";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { resolveConfig } from "#app/config/config.ts";
import { dataPaths } from "#app/config/data-directory/paths.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { testDirectory } from "../support/test-directory.ts";

const root = join(import.meta.dir, "../..");
const bun = join(root, "node_modules/.bin/bun");
const copy = testDirectory();
const harnesses = ["integration/apiserver/harness", "integration/controllers/cluster", "support/test-ca"].map(
  (name) => `test/${name}.ts`,
);

for (const path of ["cmd", "src", ...harnesses]) {
  cpSync(join(root, path), join(copy, path), { recursive: true });
}
for (const path of ["bunfig.toml", "package.json", "tsconfig.json"]) cpSync(join(root, path), join(copy, path));
symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));

const edited = [
  ...readFileSync(join(root, "CONTRIBUTING.md"), "utf8").matchAll(/^```(ts|diff)\n(.*)\n([^]*?)^```$/gm),
].map(([, language, firstLine = "", text = ""]) => {
  const path = firstLine.replace(/^(\/\/|\+\+\+) /, "");
  const target = join(copy, path);
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, language === "ts" ? text : withAdditions(readFileSync(target, "utf8"), text));
  return path;
});

/** Inserts each `+` line after the line that precedes it in the diff, or at the end. */
function withAdditions(text: string, diff: string): string {
  const lines = text.trimEnd().split("\n");
  let at = lines.length;
  for (const line of diff.trimEnd().split("\n")) {
    if (line.startsWith("+")) {
      lines.splice(at++, 0, line.slice(1));
      continue;
    }
    at = lines.indexOf(line.slice(1)) + 1;
    if (at === 0) throw new Error(`CONTRIBUTING.md names a line that does not exist: ${line}`);
  }
  return `${lines.join("\n")}\n`;
}

async function run(...command: readonly string[]): Promise<string> {
  const child = Bun.spawn([...command, ...edited], { cwd: copy, stdout: "pipe", stderr: "pipe" });
  const output = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  return (await child.exited) === 0 ? "" : output.join("");
}

test("the examples are formatted and type-check", async () => {
  expect(await run(bun, "fmt", "--no-script", "--check")).toBe("");
  expect(await run(bun, "check", "--no-script", "--project=.", "--no-follow-imports")).toBe("");
});

const { addNode, newDeployment, newNode, newPod, startCluster }: typeof import("./controllers/cluster.ts") =
  await import(join(copy, "test/integration/controllers/cluster.ts"));
const { resourceReferences }: typeof import("#api/client/index.ts") = await import(
  join(copy, "src/api/client/index.ts")
);

test("the example kind is served with its columns, validated, and readable by the view role", async () => {
  await using cluster = await startCluster({ controllers: true });
  const path = "/api/v1/namespaces/default/rangeallocations";
  const object = { apiVersion: "v1", kind: "RangeAllocation", metadata: { name: "ports" } };
  expect(await cluster.api.call("POST", path, object)).toMatchObject({ code: 422 });
  expect(await cluster.api.call("POST", path, { ...object, range: "8000-8099" })).toMatchObject({ code: 201 });

  const table = await cluster.api.call("GET", path, undefined, {
    headers: { accept: "application/json;as=Table;g=meta.k8s.io;v=v1" },
  });
  expect(table.body.columnDefinitions.map(({ name }: { name: string }) => name)).toEqual(["Name", "Range", "Age"]);
  expect(table.body.rows[0].cells.slice(0, 2)).toEqual(["ports", "8000-8099"]);

  const { body: view } = await cluster.api.call(
    "GET",
    "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:aggregate-to-view",
  );
  expect(view.rules.flatMap(({ resources }: { resources?: string[] }) => resources ?? [])).toContain(
    "rangeallocations",
  );
});

test("the example controller runs with the permissions that it declares", async () => {
  await using cluster = await startCluster({ controllers: true });
  const annotations = { "example.com/expires-at": "2026-01-01T00:00:00Z" };
  const metadata = { name: "old", annotations };
  const path = "/api/v1/namespaces/default/configmaps";
  await cluster.api.call("POST", path, { apiVersion: "v1", kind: "ConfigMap", metadata });
  const informer = cluster.informers.informer(resourceReferences.configMaps);
  await informer.synced;
  await cluster.until(() => informer.get("default/old") === undefined, informer);
});

test("the example admission plugin mutates new objects", async () => {
  await using cluster = await startCluster();
  const created = await cluster.client.create(resourceReferences.deployments, newDeployment("web", 1));
  expect(created.metadata.annotations).toMatchObject({ "example.com/created-by": "kubernetes-admin" });
});

test("the example scheduler plugin filters and scores nodes, and its events requeue pods", async () => {
  await using cluster = await startCluster({ scheduler: true });
  const addLabelled = (name: string, value: string) =>
    addNode(cluster, newNode(name, {}, { "example.com/maintenance": value }));
  const create = (name: string) => cluster.api.call("POST", "/api/v1/namespaces/default/pods", newPod(name));
  const bound = (name: string) => cluster.until(() => cluster.pods.get(`default/${name}`)?.spec?.nodeName);
  await addLabelled("closed", "now");
  await create("first");
  const message = await cluster.until(() => cluster.pods.get("default/first")?.status?.conditions?.[0]?.message);
  expect(message).toStartWith("0/1 nodes are available: 1 node(s) were in maintenance.");
  await addLabelled("closing", "planned");
  expect(await bound("first")).toBe("closing");
  await addNode(cluster, newNode("open"));
  await create("second");
  expect(await bound("second")).toBe("open");
});

test("the example flag appears in the CLI and the configuration", async () => {
  const child = Bun.spawnSync([bun, "cmd/agent/main.ts", "up", "--help"], { cwd: copy });
  expect(child.stdout.toString()).toContain("--pid-file <file>");
  const withFlag = await import(join(copy, "src/app/config/config.ts"));
  expect(withFlag.resolveConfig({ pidFile: "/run/agent.pid" })).toMatchObject({ pidFile: "/run/agent.pid" });
});

test("the example component starts after its dependencies, and reports its health", async () => {
  const load = (path: string) => import(join(copy, "src/app", path));
  const { serverComponents } = await import(join(copy, "cmd/agent/server.ts"));
  const { revisionLog } = await load("server/store/revision-log.ts");
  const { store } = await load("server/store/store.ts");
  const { ComponentRunner }: typeof import("#app/components/runner.ts") = await load("components/runner.ts");
  expect(serverComponents.indexOf(revisionLog)).toBeGreaterThan(serverComponents.indexOf(store));

  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const environment = { world, config: resolveConfig({}), paths: dataPaths(copy), print: () => undefined };
  const runner = new ComponentRunner({ scope: "agent", environment, onFatal: () => undefined });
  runner.provide(store, { storage });
  await runner.start([revisionLog]);
  await world.advance(60_000);
  expect(world.logs.map(({ message }) => message)).toEqual(["read store revision"]);
  await storage.close();
  await world.advance(60_000);
  expect(await runner.status()).toMatchObject([
    { problems: [{ detail: expect.stringContaining("failed to read the store") }] },
  ]);
  await runner.stop();
});
