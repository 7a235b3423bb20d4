/** Secrets, tokens and kubeconfigs. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import type { Secret } from "#api/types/core.v1.ts";
import { isSince, type Site, until } from "../site.ts";
import { defineFeature, objectOf } from "./feature.ts";

const secretOf = (name: string) => objectOf("v1", "Secret", name, { stringData: { password: `sesame ${name}` } });

export const secrets = defineFeature({
  name: "Secrets from before and after a key rotation",
  storedIn: "snapshot",
  async create(site) {
    await site.apply("default", secretOf("before"));
    await site.onNode(isSince(site.old, "6773f193") ? "encryption rotate --yes" : "encryption rotate");
    await site.apply("default", secretOf("after"));
  },
  async check(site) {
    for (const name of ["before", "after"])
      expect((await site.json<Secret>(`get secret ${name}`)).data).toEqual({ password: btoa(`sesame ${name}`) });
  },
  async use(site) {
    await site.onNode("encryption rotate --yes");
    await this.check(site, undefined, "data directory");
  },
});

const rbac = "rbac.authorization.k8s.io";
const bindingOf = (name: string, role: string, subject: object) =>
  objectOf(`${rbac}/v1`, "ClusterRoleBinding", name, {
    roleRef: { apiGroup: rbac, kind: "ClusterRole", name: role },
    subjects: [subject],
  });

/** Creates a ServiceAccount with a ClusterRole, and returns its token. */
export async function createRobot(site: Site, name: string, role: string): Promise<string> {
  const binding = bindingOf(name, role, { kind: "ServiceAccount", name, namespace: "default" });
  await site.apply("default", objectOf("v1", "ServiceAccount", name), binding);
  return (await site.first.must(["create", "token", name, "--duration=24h"])).trim();
}

const readAs = (site: Site, kubeconfig: string, what: string) =>
  site.run([site.first.binary, "get", what, "-n", "default", "--kubeconfig", site.write(kubeconfig)]);

async function expectViewer(site: Site, kubeconfig: string): Promise<void> {
  await until("the viewer lists Services", async () => {
    expect(await readAs(site, kubeconfig, "services")).toMatchObject({ code: 0 });
    return true;
  });
  expect((await readAs(site, kubeconfig, "secrets")).stderr).toContain("forbidden");
}

export const serviceAccountTokens = defineFeature({
  name: "a ServiceAccount token",
  storedIn: "snapshot",
  async create(site) {
    const token = await createRobot(site, "robot", "view");
    const { clusters } = Bun.YAML.parse(readFileSync(site.first.kubeconfig, "utf8")) as {
      clusters: [{ name: string }];
    };
    const contexts = [{ name: "robot", context: { cluster: clusters[0].name, user: "robot" } }];
    const users = [{ name: "robot", user: { token } }];
    return JSON.stringify({ apiVersion: "v1", kind: "Config", clusters, contexts, users, "current-context": "robot" });
  },
  check: expectViewer,
});

export const kubeconfigs = defineFeature({
  name: "the kubeconfigs of an administrator and a viewer",
  storedIn: "snapshot",
  async create(site) {
    await site.apply("default", bindingOf("developers", "view", { apiGroup: rbac, kind: "Group", name: "developers" }));
    const viewer = await site.onNode("kubeconfig --user jane --group developers");
    return { administrator: readFileSync(site.first.kubeconfig, "utf8"), viewer };
  },
  async check(site, { administrator, viewer }) {
    expect(await readAs(site, administrator, "secrets")).toMatchObject({ code: 0 });
    await expectViewer(site, viewer);
  },
});

export const users = defineFeature({
  name: "a user, and a revoked user",
  since: "3df04795",
  storedIn: "snapshot",
  async create(site) {
    // With the node's own kubeconfig, the new ones would name whichever server answers. A restore keeps only the first.
    const remote = site.write(await site.onNode("kubeconfig"));
    const kept = await site.agent("user add kim --role view --kubeconfig", remote);
    const revoked = await site.agent("user add lee --role view --kubeconfig", remote);
    await site.agent("user revoke lee");
    return { kept, revoked };
  },
  async check(site, { kept, revoked }) {
    await expectViewer(site, kept);
    expect(await site.agent("user list")).toMatch(/^kim .*view/m);
    // A forgotten revocation would be "forbidden", because the user has lost the role too.
    expect((await readAs(site, revoked, "services")).stderr).toMatch(/revoked|unauthorized/i);
  },
});

export const joinTokens = defineFeature({
  name: "a join token",
  storedIn: "snapshot",
  async create(site) {
    const token = (await site.agent("token create --role worker --uses 7 --ttl 0")).trim();
    const ids = (await site.json<{ id: string }[]>("token list")).map(({ id }) => id);
    return { token, id: ids.find((id) => token.includes(id))! };
  },
  async check(site, { id }) {
    expect(await site.agent("token list")).toMatch(new RegExp(`^${id} .*worker.*\\b7\\b`, "m"));
  },
  async use(site, { token }) {
    await site.add(undefined, ["--runtime", "simulated", "--disable", "proxy,dns,ingress"]).join(site.address, token);
    await site.agent(`wait --for=condition=Ready --timeout=120s node/m${site.nodes.length}`);
  },
});
