/** `agent deploy` with its releases, and `agent rollout` on deployed applications and Compose services. */
import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { cluster, deploy, useCluster } from "./project.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { agent } from "./agent.ts";

const { configMaps, daemonSets, deployments, ingresses, secrets } = resourceReferences;
useCluster();

const named = (name: string) => ({ namespace: "default", name });
const templateOf = async (name: string) => (await cluster.client.get(deployments, named(name))).spec.template;

describe("agent deploy", () => {
  test("a rollback restores the image, variables and route, and asks before it reverts a variable", async () => {
    const first = "deploy shop --image app:1 --port 80 -e KEY=one --no-wait";
    expect(await agent(first)).toContain("shop (namespace default on https://api)");
    const template = await templateOf("shop");
    expect((await agent(first)).match(/ unchanged\n|Release/g)?.join("")).toBe(" unchanged\n".repeat(3));
    await agent("deploy shop --image app:2 -e KEY=hunter2 -v /data --internal --no-wait");
    expect(await agent("deploy shop --rollback", 1)).toContain("shop reverts KEY");
    expect(await agent("deploy shop --rollback --yes")).toContain("Release 3 restored release 1");
    expect(await templateOf("shop")).toEqual(template);
    await cluster.client.get(ingresses, named("shop"));
    expect(await agent("deploy shop --history -o json")).not.toContain("hunter2");
    await agent("delete pvc -l app=shop");
    expect(await agent("deploy shop --rollback 2 --yes", 1)).toContain("which was deleted");
  });

  test("a release with --no-wait is verified without its client", async () => {
    await agent("deploy quick --image app --no-wait");
    expect(await agent("deploy quick --history")).toMatch(/\n1 .* Deploying /);
    await cluster.clock.advance("20s");
    expect(await agent("deploy quick --history")).toMatch(/\n1 .* Succeeded /);
  });

  test("records a failure, and deletes the records with the Deployment", async () => {
    await agent("deploy broken --image failing -e A=b", 1);
    expect(await agent("deploy broken --history")).toMatch(/\n1 .* Failed /);
    await agent("delete deploy broken");
    await cluster.clock.advance("5s");
    const lists = await Promise.all([cluster.client.list(configMaps), cluster.client.list(secrets)]);
    expect(JSON.stringify(lists)).not.toContain("broken");
  });

  test("keeps the settings that are not mentioned, but reverts and names manual edits", async () => {
    await agent("deploy cart --image app --port 80 -e KEY=hunter2 -e A:B=$(c) -v /data:2Gi -m 64m --no-wait -- run $$");
    const template = await templateOf("cart");
    expect(JSON.stringify(template)).not.toContain("hunter2");
    expect((await agent("deploy cart --no-wait")).match(/ unchanged\n|Release/g)?.join("")).toBe(
      " unchanged\n".repeat(4),
    );
    await agent("set env deploy/cart MODE=debug");
    expect(await agent("deploy cart --no-wait")).toContain("reverting manual edits to Deployment/cart (env.MODE)");
    expect(await templateOf("cart")).toEqual(template);
    expect(await agent("rollout history deploy/cart")).toMatch(/\n3 +release 2 by /);
    expect(await agent("deploy cart --unset volume=/data --no-wait", 1)).toContain("cart no longer mounts the volume");
    expect(await agent("deploy cart --replicas 2 --dry-run")).toMatch(
      /Needs confirmation: .* gains a concurrent writer/,
    );
  });

  test("reads an env file once, because it may be a pipe", async () => {
    const path = `${testDirectory()}/env`;
    await Bun.write(path, "KEY=first");
    const transport = async (request: Request) => {
      if (request.url.includes("/secrets")) await Bun.write(path, "");
      return cluster.fetch(request);
    };
    await agent(`deploy piped --image app --env-file ${path} --no-wait`, 0, { transport });
    expect((await templateOf("piped")).spec.containers[0]!.envFrom).toHaveLength(1);
  });

  test("a rollback undoes --replicas", async () => {
    await agent("deploy many --image app --no-wait");
    await agent("deploy many --replicas 3 --no-wait");
    await agent("deploy many --rollback");
    expect((await cluster.client.get(deployments, named("many"))).spec.replicas).toBe(1);
  });

  test("does not republish a site without the password that was added to its route", async () => {
    await agent("deploy admin --image app:1 --port 80 --host admin.test --no-wait");
    await agent("annotate ingress admin nginx.ingress.kubernetes.io/auth-type=basic");
    await agent("deploy admin --image app:2 --no-wait");
    await agent("deploy admin --rollback");
    expect((await cluster.client.get(ingresses, named("admin"))).metadata.annotations).toContainValue("basic");
    await agent("deploy admin --internal --no-wait");
    for (const line of ["deploy admin --rollback 1", "deploy admin --host admin.test --no-wait"])
      expect(await agent(line, 1)).toContain("admin.test/ is served without its password");
  });
});

test.each([
  ["replicated", deployments],
  ["global", daemonSets],
])("rollout undo restores the environment and files of a %s Compose service", async (mode, resource) => {
  const project = await deploy({ web: { deploy: { mode }, environment: { KEY: "one" }, configs: ["site"] } });
  const { namespace } = project;
  const read = async () =>
    (await cluster.client.get(resource as typeof deployments, { namespace, name: "web" })).spec.template;
  const template = await read();
  await project.up({ web: { deploy: { mode }, environment: { KEY: "two" } } });
  const target = `${resource.plural}/web -n ${namespace}`;
  expect(await agent(`rollout history ${target}`)).toMatch(/\n2 +release 2 by /);
  await agent(`rollout undo ${target}`);
  expect(await agent(`rollout status ${target}`)).toContain("successfully rolled out");
  expect(await read()).toEqual(template);
});

test("status reports no problem for a migration that a rollback did not rerun", async () => {
  const web = { depends_on: { migrate: { condition: "service_completed_successfully" } } };
  const project = await deploy({ web, migrate: { command: "one" } });
  await project.up({ web, migrate: { command: "two" } });
  expect(await agent(`compose -p shop rollback -n ${project.namespace}`)).toContain("nor undone (migrate)");
  await cluster.clock.advance("1m");
  expect(await agent(`status -n ${project.namespace}`)).not.toContain("migrate");
});
