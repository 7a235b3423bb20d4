/** A release has its author's permissions, and carries nothing of a tenant's into an administrator's release unasked. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { releaseOfLabel } from "#api/application/index.ts";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { describeLeftovers } from "#cli/commands/cluster/user/leftovers.ts";
import { listReleases, releaseRequests } from "#features/releases/api/index.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { agent } from "./agent.ts";
import { cluster, useCluster } from "./project.ts";

const { configMaps, deployments, leases, roleBindings, secrets } = resourceReferences;
useCluster();

let count = 0;

async function setUp() {
  const namespace = `team-${++count}`;
  await agent(`create namespace ${namespace}`);
  await agent(`create rolebinding ed --clusterrole edit --user ed -n ${namespace}`);
  const transport = (request: Request) => {
    request.headers.set("impersonate-user", "ed");
    return cluster.fetch(request);
  };
  return {
    namespace,
    client: createClient({ transport, userAgent: "test" }),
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

test("a stored variable that a tenant has set reaches an administrator's up only once it is confirmed", async () => {
  const { namespace, ed, admin } = await setUp();
  const file = join(testDirectory(), "compose.yaml");
  const write = (mode: string) =>
    Bun.write(file, `services: {web: {image: app, environment: {A: "\${A}", MODE: ${mode}}}}`);
  const compose = `compose -f ${file} -p ${namespace}`;
  await write("one");
  await admin(`${compose} env set A=own`);
  await admin(`${compose} up --wait`);
  await ed(`${compose} env set A=planted`);
  expect(await admin(`${compose} up --wait`, 1)).toContain("the stored variable A would come from ed");
  await admin(`${compose} up --wait --yes`);
  await write("two");
  await admin(`${compose} up --wait`);
});
