/** What the commands of a small team print, run in process. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import { usersPath } from "#api/kubun/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { apiErrorResponse } from "../controllers/storage-objects.ts";
import { agent } from "./agent.ts";
import { cluster, deploy, useCluster } from "./project.ts";

const { ingresses, namespaces } = resourceReferences;
useCluster();
const directory = temporaryDirectory("kubun-commands-");
afterAll(() => directory[Symbol.dispose]());

/** Writes a project's file, and returns the start of its commands. */
function writeProject(name: string, web: object): string {
  const path = join(directory.path, `${name}.yaml`);
  writeFileSync(path, JSON.stringify({ name, services: { web }, volumes: { data: {} } }));
  return `compose -f ${path}`;
}

async function addTenant(namespace: string, role: string) {
  await agent(`create rolebinding jane -n ${namespace} --clusterrole ${role} --user jane`);
  const transport = (request: Request) => {
    request.headers.set("Impersonate-User", "jane");
    return cluster.fetch(request);
  };
  return { namespace, transport };
}

test.each([
  [[], 0],
  [["ipallowlist.sourcerange=10.0.0.0/8"], 1],
  [["ipallowlist.sourcerange=10.0.0.0/8", "basicauth.users=jane:{SHA}x", "forwardauth.address=http://web/"], 3],
])("convert warns of each route that only annotations protect: %j", async (middlewares, count) => {
  const labels = [
    "traefik.http.routers.open.rule=Host(`open.example`)",
    ...middlewares.flatMap((middleware, index) => [
      `traefik.http.routers.r${index}.rule=Host(\`r${index}.example\`)`,
      `traefik.http.routers.r${index}.middlewares=m${index}`,
      `traefik.http.middlewares.m${index}.${middleware}`,
    ]),
  ];
  const output = await agent(`${writeProject("guarded", { image: "a", labels })} convert`);
  expect(output.match(/Ingress web-\w+ .* other Ingress controllers may ignore/g) ?? []).toHaveLength(count);
  expect(output.includes("may ignore")).toBe(count > 0);
});

test("up --acme-email turns on Let's Encrypt, but not in a dry run or for a tenant", async () => {
  const { ingressClasses } = resourceReferences;
  const email = async () =>
    (await cluster.client.get(ingressClasses, { name: "kubun" })).metadata.annotations?.["kubun.dev/acme-email"];
  const up = `${writeProject("public", { image: "a", "x-kubun": { host: "shop.example.com", port: 80 } })} up -d`;
  expect(await agent(up)).toContain("add --acme-email");
  await agent(`${up} --acme-email me@example.com --dry-run`);
  const refusal = await agent(`${up} --acme-email jane@example.com`, 1, await addTenant("public", "edit"));
  expect([refusal, await email()]).toEqual([expect.stringContaining("ingressclasses"), undefined]);
  expect(await agent(`${up} --acme-email me@example.com`)).toContain("all hosts get certificates");
  expect(await email()).toBe("me@example.com");
});

test("history shows changes that no release has recorded", async () => {
  const project = await deploy({ web: {} });
  const { namespace } = project;
  await project.up({ web: { environment: { KEY: "two" }, expose: [80], "x-kubun": { host: "drift.localhost" } } });
  const history = `compose -p shop -n ${namespace} history`;
  expect(await agent(history)).not.toContain("differs");
  await agent(`rollout undo deploy/web -n ${namespace}`);
  expect(await agent(history)).toMatch(/differs from release 2.*env.KEY: removed/s);
  expect(JSON.parse(await agent(`${history} -o json`))[1].drift).toMatchObject([{ name: "web" }]);
  expect(await agent(history, 0, await addTenant(namespace, "view"))).toContain("cannot compare");
});

test("a tenant's status falls back to its namespace, and compose suggests -n", async () => {
  const { namespace } = await deploy({ web: {} });
  const tenant = await addTenant(namespace, "edit");
  expect(await agent("status", 0, tenant)).toContain(`only ${namespace} is checked`);
  expect(await agent("compose -p shop ps", 1, tenant)).toContain(`pass -n ${namespace}`);
  expect(await agent("compose -p shop -n other ps", 1, tenant)).not.toContain("pass -n");
});

test("a viewer's status misses Secrets only if an Ingress names one", async () => {
  const { namespace } = await deploy({ web: { expose: [80], "x-kubun": { host: "viewer.localhost" } } });
  const viewer = await addTenant(namespace, "view");
  await agent("status", 0, viewer);
  await agent(`patch ingress/web -n ${namespace} -p {"spec":{"tls":[{"secretName":"own"}]}}`);
  expect(await agent("status", 1, viewer)).toContain("secrets is forbidden");
});

test("a project in a namespace of another name is pointed out", async () => {
  const { namespace } = await deploy({ web: {} });
  const flags = `-p shop -n ${namespace}`;
  expect(await agent(`${writeProject(namespace, { image: "app" })} up -d`, 1)).toContain(flags);
});

test("a dry run lists new volumes", async () => {
  const compose = writeProject("dry", { image: "app", volumes: ["data:/data"] });
  expect(await agent(`${compose} up --dry-run`)).toContain("+ PersistentVolumeClaim/data");
  await agent(`${compose} up -d`);
  expect(await agent(`${compose} up --dry-run`)).toContain("No changes.");
});

test("an interrupted up or rollback says that its release continues, and how to cancel it", async () => {
  const interrupt = (line: string) => {
    const controller = new AbortController();
    const transport = async (request: Request) => {
      if (request.url.includes("/releaserequests/")) controller.abort();
      request.signal.throwIfAborted();
      return cluster.fetch(request);
    };
    return agent(line, 130, { signal: controller.signal, transport });
  };
  await agent(`${writeProject("halted", { image: "app" })} up -d`);
  const compose = writeProject("halted", { image: "app:2" });
  for (const line of ["up -d", "rollback 1"]) {
    const [, command] = /The release continues .* run "(?:sudo )?agent (.*)"/.exec(
      await interrupt(`${compose} ${line}`),
    )!;
    expect(await agent(command!)).toContain("deleted");
  }
});

test("a build refuses stored variables before it starts the builder", async () => {
  const compose = writeProject("steered", { build: "${SOURCE:-.}" });
  await agent(`${compose} env set SOURCE=https://example.com/evil.git`);
  expect(await agent(`${compose} up -d`, 1)).toContain("the stored variable SOURCE");
  await agent(`${compose} ps`);
  await agent(`${compose} down -v`);
});

test("an Ingress that lost its class is reported, unless another controller serves it", async () => {
  const { namespace } = await deploy({ web: { expose: [80], "x-kubun": { host: "classless.localhost" } } });
  const name = { namespace, name: "web" };
  const reports = () => agent(`get routereports -n ${namespace} -o json`);
  await cluster.clock.advance("5s");
  const { status } = await cluster.client.get(ingresses, name);
  expect(status!.loadBalancer!.ingress).toHaveLength(1);
  await cluster.client.patch(ingresses, name, { spec: { ingressClassName: null } }, { type: "merge" });
  await cluster.clock.advance("5s");
  expect(await reports()).toContain("ClassMissing");
  await cluster.client.patch(
    ingresses,
    name,
    { status },
    { type: "merge", subresource: "status", fieldManager: "traefik" },
  );
  await cluster.clock.advance("5s");
  expect(await reports()).not.toContain("ClassMissing");
});

test("user add gives a missing namespace Pod Security, and an existing one too", async () => {
  // The simulated cluster issues no certificates.
  const transport = async (request: Request) =>
    request.url.endsWith(usersPath) ? apiErrorResponse(503, "ServiceUnavailable") : cluster.fetch(request);
  const levelAfterAdding = async (name: string) => {
    await agent(`user add ci --role edit -n ${name}`, 1, { transport });
    return (await cluster.client.get(namespaces, { name })).metadata.labels!["pod-security.kubernetes.io/enforce"];
  };
  expect([await levelAfterAdding("fresh"), await levelAfterAdding("default")]).toEqual(["baseline", "baseline"]);
  await agent("label namespace default pod-security.kubernetes.io/enforce-");
});
