import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { backupRules, newBackupRule } from "#features/backup/api/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { agent } from "./agent.ts";
import { cluster, useCluster } from "./project.ts";

useCluster();

const { namespaces, nodes, roleBindings } = resourceReferences;
const asTenant = (request: Request) => {
  request.headers.set("impersonate-user", "jane");
  return cluster.fetch(request);
};

async function addNamespace(name: string, level: string): Promise<void> {
  await cluster.client.create(namespaces, {
    metadata: { name, labels: { "pod-security.kubernetes.io/enforce": level } },
  });
  await cluster.client.create(roleBindings, {
    metadata: { namespace: name, name: "jane" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "edit" },
    subjects: [{ kind: "User", name: "jane" }],
  });
}

async function up(name: string, volumes: readonly string[], { isTenant = false, exitCode = 0 } = {}): Promise<string> {
  const path = `${testDirectory()}/compose.yaml`;
  const node = (await cluster.client.list(nodes, {})).items[0]!.metadata.name;
  await Bun.write(path, JSON.stringify({ services: { web: { image: "endless", volumes, "x-kubun": { node } } } }));
  return agent(`compose -f ${path} -p ${name} up -d`, exitCode, isTenant ? { transport: asTenant } : {});
}

async function includedBy(project: string): Promise<string[]> {
  const { items } = await cluster.client.list(backupRules, {});
  return items.flatMap(({ spec }) => (spec.project === project ? spec.source.split(":")[1]! : []));
}

test("up includes a new writable bind mount in backups, unless that would override an exclusion", async () => {
  await addNamespace("own", "privileged");
  for (const source of ["*:/srv/cache", "*:/srv/all/films"])
    await cluster.client.create(backupRules, newBackupRule({ source, action: "Exclude" }));
  const output = await up("own", ["/srv/media:/a", "/srv/cache/x:/b", "/srv/all:/c", "/srv/read:/d:ro"]);
  expect(await includedBy("own")).toEqual(["/srv/media"]);
  expect(output).toMatch(/:\/srv\/media +Included in backups/);
});

test("a tenant's bind mount stays undecided, even after an administrator deploys the same file", async () => {
  await addNamespace("shared", "privileged");
  expect(await up("shared", ["/srv/private:/a"], { isTenant: true })).toContain("backups will not include");
  await up("shared", ["/srv/private:/a"]);
  expect(await includedBy("shared")).toEqual([]);
});

test("a bind mount that Pod Security refuses is not backed up", async () => {
  await addNamespace("confined", "baseline");
  expect(await up("confined", ["/root:/a"], { exitCode: 1 })).toContain("PodSecurity");
  expect(await includedBy("confined")).toEqual([]);
});
