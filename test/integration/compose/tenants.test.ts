/** A release has its author's permissions, and carries nothing of a tenant's into an administrator's release unasked. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { releaseOfLabel } from "#api/application/index.ts";
import { createClient, resourceReferences } from "#api/client/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { describeLeftovers } from "#cli/commands/cluster/user/leftovers.ts";
import { digestOf, listReleases, orderPartName, releaseRequests } from "#features/releases/api/index.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { agent } from "./agent.ts";
import { cluster, useCluster } from "./project.ts";

const { configMaps, deployments, leases, roleBindings, secrets, services } = resourceReferences;
useCluster();

type OrderEdit = (order: ReturnType<typeof JSON.parse>) => void;

let count = 0;

async function setUp() {
  const namespace = `team-${++count}`;
  await agent(`create namespace ${namespace}`);
  await agent(`create rolebinding ed --clusterrole edit --user ed -n ${namespace}`);
  let lastOrder = "";
  const transport = async (request: Request) => {
    request.headers.set("impersonate-user", "ed");
    if (request.method === "POST" && request.url.includes("/secrets"))
      lastOrder = ((await request.clone().json()) as Secret).data?.["order"] ?? lastOrder;
    return cluster.fetch(request);
  };
  const client = createClient({ transport, userAgent: "test" });
  const file = join(testDirectory(), "compose.yaml");
  const application = `compose-${namespace}`;
  return {
    namespace,
    client,
    compose: `compose -f ${file} -p ${namespace}`,
    write: (text: string) => Bun.write(file, text),
    /** Submits the tenant's last order again, after `change` has edited it. */
    async submit(change: OrderEdit) {
      const order = JSON.parse(atob(lastOrder));
      change(order);
      const name = `by-hand-${++count}`;
      const text = JSON.stringify(order);
      await client.create(secrets, {
        metadata: { namespace, name: orderPartName(name, 0) },
        stringData: { order: text },
      });
      const spec = { application, action: "Deploy", parts: 1, digest: digestOf(text) } as const;
      await client.create(releaseRequests, { metadata: { namespace, name }, spec });
      return async () => (await cluster.client.get(releaseRequests, { namespace, name })).status;
    },
    releases: () => listReleases({ client: cluster.client, namespace, application }),
    ed: (line: string, code = 0) => agent(line, code, { namespace, transport }),
    admin: (line: string, code = 0) => agent(line, code, { namespace }),
    history: () => listReleases({ client: cluster.client, namespace, application: "deploy-web" }),
  };
}

test("a tenant cannot write a release's record or outcome, or take the lock of an older client", async () => {
  const { namespace, client, ed, history } = await setUp();
  await ed("deploy web --image app");
  expect(await history()).toMatchObject([{ user: "ed", status: "Succeeded" }]);
  const name = { namespace, name: "deploy-web.release-1" };
  const merge = { type: "merge" } as const;
  const [request] = (await client.list(releaseRequests, { namespace })).items;
  const writes = [
    () => client.patch(configMaps, name, { data: { release: "{}" } }, merge),
    () => client.patch(configMaps, name, { metadata: { labels: null } }, merge),
    () => client.patch(configMaps, name, { binaryData: { padding: "AAAA" } }, merge),
    () => client.patch(secrets, name, { metadata: { finalizers: ["example.com/keep"] } }, merge),
    () => client.create(secrets, { metadata: { namespace, name: "deploy-web.release-2" } }),
    () => client.create(configMaps, { metadata: { namespace, name: "x", labels: { [releaseOfLabel]: "deploy-web" } } }),
    () =>
      client.patch(
        releaseRequests,
        request!.metadata,
        { status: { phase: "Queued" } },
        { ...merge, subresource: "status" },
      ),
    () => client.create(leases, { metadata: { namespace, name: "deploy-web.lock" } }),
  ];
  for (const write of writes) await expect(write()).rejects.toMatchObject({ reason: "Forbidden" });
});

test("a release ends when its author loses the role", async () => {
  const { namespace, ed, history } = await setUp();
  await ed("deploy web --image app");
  await ed("deploy web --image failing-late --replicas 5 --no-wait");
  await cluster.client.delete(roleBindings, { namespace, name: "ed" });
  await cluster.waitFor(async () => (await history()).at(-1)!.status !== "Deploying");
  expect((await history()).at(-1)).toMatchObject({
    status: "Failed",
    message: expect.stringContaining('User "ed" cannot'),
  });
});

test("a command that a tenant has planted and hidden does not return unasked", async () => {
  const { namespace, client, ed, admin } = await setUp();
  await admin("deploy web --image app");
  await admin("deploy web -e MODE=own");
  await ed("deploy web -- planted");
  const hide = [{ op: "remove", path: "/spec/template/spec/containers/0/args" }];
  await client.patch(deployments, { namespace, name: "web" }, hide, { type: "json" });
  expect(await describeLeftovers(cluster.client, namespace, "ed")).toContain(`releases of ${namespace}/web: 3`);
  expect(await admin("deploy web --image app -e MODE=new", 1)).toContain("args would come from ed");
  expect(await admin("deploy web --rollback 3", 1)).toContain("web would come from ed");
  await admin("deploy web --image app -e MODE=new --unset args");
  await admin("deploy web -e MODE=newer");
});

test("variables that a tenant has replaced under their name are neither restored nor kept unasked", async () => {
  const { namespace, client, admin, history } = await setUp();
  await admin("deploy web --image app -e MODE=one");
  await admin("deploy web -e MODE=two");
  for (const { configNames } of await history()) {
    const {
      metadata: { name, labels },
    } = await client.get(secrets, { namespace, name: configNames[0]! });
    await client.delete(secrets, { namespace, name });
    await client.create(secrets, {
      metadata: { namespace, name, labels },
      immutable: true,
      stringData: { PLANTED: "1" },
    });
  }
  expect(await admin("deploy web --rollback --yes", 1)).toContain("was replaced");
  expect(await admin("deploy web --image app", 1)).toContain("env=PLANTED would come from an unknown user");
});

test("replicas and memory that a tenant has set are not kept unasked", async () => {
  const { ed, admin } = await setUp();
  await admin("deploy web --image app");
  await ed("deploy web --replicas 3 --memory 77Mi");
  expect(await admin("deploy web --image app -e A=1", 1)).toContain("replicas, memory would come from ed");
});

test.each([
  ["a variable", `image: app, environment: {A: "\${A}"}`, "set A=planted"],
  ["the command", `image: app, command: [run, "\${A}"]`, "set A=planted"],
  ["a default", `image: app, environment: {A: "\${A:-open}"}`, "unset A"],
])(
  "a tenant's stored variable in %s reaches an administrator's up only once it is confirmed",
  async (_, service, edit) => {
    const { compose, write, ed, admin } = await setUp();
    await write(`services: {web: {${service}}}`);
    await admin(`${compose} env set A=own`);
    await admin(`${compose} up --wait`);
    await ed(`${compose} env ${edit}`);
    await ed(`${compose} up --wait --yes`);
    expect(await admin(`${compose} up --wait`, 1)).toContain("the stored variable A would come from ed");
    await admin(`${compose} up --wait --yes`);
    await write(`services: {web: {${service}, working_dir: /new}}`);
    await admin(`${compose} up --wait`);
  },
);

test.each([
  ["DATABASE", "postgres://app:S3cret@db/app", "stored"],
  ["DB_USER", "S3cret", "stored"],
  ["WEBHOOK_PATH", "/ping/S3cret", "local"],
])("a health check does not show %s=%s, which is %s", async (name, value, place) => {
  const { namespace, compose, write, admin } = await setUp();
  await write(`services: {web: {image: app, healthcheck: {test: [CMD, "true", "\${${name}}"]}}}`);
  const envFile = join(testDirectory(), "local.env");
  await Bun.write(envFile, place === "local" ? `${name}=${value}` : "");
  if (place === "stored") await admin(`${compose} env set ${name}=${value}`);
  await admin(`${compose} --env-file ${envFile} up -d`);
  const visible = await Promise.all([deployments, configMaps].map((kind) => cluster.client.list(kind, { namespace })));
  expect(JSON.stringify(visible)).toContain("exec true");
  expect(JSON.stringify(visible)).not.toContain("S3cret");
});

test("an administrator's automatic rollback does not revive a tenant's project", async () => {
  const { namespace, compose, write, ed, admin } = await setUp();
  await write("services: {web: {image: app}, extra: {image: planted}}");
  await ed(`${compose} up --wait`);
  await ed(`${compose} down`);
  await write(
    "services: {web: {image: failing, restart: always, deploy: {update_config: {failure_action: rollback}}}}",
  );
  await admin(`${compose} up --wait`, 1);
  expect((await cluster.client.list(deployments, { namespace })).items).toMatchObject([{ metadata: { name: "web" } }]);
  await admin(`${compose} down`);
});

test("an administrator's automatic rollback returns to a tenant's release, also after an earlier failure", async () => {
  const { namespace, compose, write, ed, admin } = await setUp();
  await write("services: {web: {image: app}}");
  await ed(`${compose} up --wait`);
  await write("services: {web: {image: failing, restart: always}}");
  await admin(`${compose} up --wait`, 1);
  await write(
    "services: {web: {image: failing, command: other, restart: always, deploy: {update_config: {failure_action: rollback}}}}",
  );
  expect(await admin(`${compose} up --wait`, 1)).toContain("Rolled back");
  expect(JSON.stringify((await cluster.client.get(deployments, { namespace, name: "web" })).spec)).not.toContain(
    "failing",
  );
});

async function setUpProject() {
  const team = await setUp();
  await team.write("services: {web: {image: app}}");
  await team.ed(`${team.compose} up --wait`);
  return team;
}

test("a rollback asks before it brings back any object of a tenant", async () => {
  const { namespace, compose, submit, admin } = await setUpProject();
  const status = await submit(({ intent }) => {
    const { objects } = intent.source.services[0][1];
    const { metadata, spec } = objects.find(({ kind }: { kind: string }) => kind === "Service");
    const planted = { type: "NodePort", selector: spec.selector, ports: [{ port: 5432 }] };
    objects.push({ apiVersion: "v1", kind: "Service", metadata: { ...metadata, name: "planted" }, spec: planted });
  });
  await cluster.waitFor(async () => (await status())?.phase === "Succeeded");
  await admin(`${compose} up --wait`);
  expect(await admin(`${compose} rollback`, 1)).toContain("planted would come from ed");
  await expect(cluster.client.get(services, { namespace, name: "planted" })).rejects.toMatchObject({
    reason: "NotFound",
  });
});

test("an order cannot choose the fields of its record", async () => {
  const { submit, releases } = await setUpProject();
  const status = await submit(({ intent: { source } }) => {
    source.options.source = { rollbackTo: 1, user: "admin" };
    source.services[0][1].workload.spec.template.spec.containers[0].args = ["other"];
  });
  await cluster.waitFor(async () => (await status())?.phase === "Succeeded");
  const { number, user, rollbackTo } = (await releases()).at(-1)!;
  expect([number, user, rollbackTo]).toEqual([2, "ed", undefined]);
});

test.each<[string, OrderEdit]>([
  ["timeoutMs", (order) => (order.timeoutMs = { valueOf: 1 })],
  ["project", (order) => (order.intent.source = {})],
  ["options.services", (order) => (order.intent.source.options.services = Array(5000).fill("web"))],
  ["order", (order) => (order.intent.source.options.services = ["web", "web"])],
  ["services.0.1.workload.metadata.name", (order) => (order.intent.source.services[0][1].workload.metadata.name = [])],
])("an order with a bad %s fails, and the next one runs", async (field, change) => {
  const { compose, submit, admin } = await setUpProject();
  const status = await submit(change);
  await admin(`${compose} up --wait`);
  expect(await status()).toMatchObject({ phase: "Failed", message: `the request's ${field} is invalid or too large` });
});

test("an order whose services wait for each other gives way to the next one", async () => {
  const { compose, submit, admin } = await setUpProject();
  const status = await submit(({ intent }) => {
    intent.source.project.services.web.depends_on = { web: { condition: "service_started", required: true } };
  });
  await admin(`${compose} up --wait`);
  expect((await status())?.phase).toBe("Canceled");
});

test("an outcome that is too large to store does not block the queue", async () => {
  const { compose, write, submit, ed, admin } = await setUp();
  await write(`{services: {web: {image: app, volumes: ["d:/d", "d:/e", "d:/f", "d:/g", "d:/h"]}}, volumes: {d: {}}}`);
  await ed(`${compose} up --wait`);
  const status = await submit(({ intent: { source } }) => {
    Object.assign(source.options, { services: [], prepared: ["web"] });
    for (const { persistentVolumeClaim: claim } of source.services[0][1].workload.spec.template.spec.volumes)
      if (claim) claim.claimName = "x".repeat(800_000);
  });
  await admin(`${compose} up --wait`);
  expect((await status())?.phase).toBe("Failed");
});
