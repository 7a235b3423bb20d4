import { expect, test } from "bun:test";
import { compactVerify } from "jose";
import { type Draft, formatTime, parseYamlDocuments } from "#api/index.ts";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { startCluster } from "./cluster.ts";

const { secrets, configMaps } = resourceReferences;

function tokenSecret(id: string, data: Record<string, string> = {}): Draft<Secret> {
  const fields = { "token-id": id, "token-secret": "0123456789abcdef", "usage-bootstrap-signing": "true", ...data };
  return {
    metadata: { name: `bootstrap-token-${id}`, namespace: "kube-system" },
    type: "bootstrap.kubernetes.io/token",
    data: Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, btoa(value)])),
  };
}

test("the cluster-info ConfigMap is public and signed with each bootstrap token", async () => {
  await using cluster = await startCluster({ controllers: true });
  const informer = cluster.informers.informer(configMaps);
  const find = (isWanted: (data: Record<string, string>) => boolean) =>
    cluster.until(() => {
      const found = informer.get("kube-public/cluster-info") as ConfigMap | undefined;
      return found?.data && isWanted(found.data) ? { ...found.data } : undefined;
    }, informer);
  const { kubeconfig = "" } = await find(() => true);
  expect(parseYamlDocuments(kubeconfig)).toMatchObject([
    { kind: "Config", clusters: [{ name: "", cluster: { server: expect.stringMatching(/^https:\/\/[\d.]+:\d+$/) } }] },
  ]);

  await cluster.client.create(secrets, tokenSecret("abcdef"));
  await cluster.client.create(secrets, tokenSecret("ghijkl", { "usage-bootstrap-signing": "false" }));
  const signed = await find((data) => "jws-kubeconfig-abcdef" in data);
  expect(Object.keys(signed).sort()).toEqual(["jws-kubeconfig-abcdef", "kubeconfig"]);
  const whole = signed["jws-kubeconfig-abcdef"]!.replace("..", `.${Buffer.from(kubeconfig).toString("base64url")}.`);
  const key = new TextEncoder().encode("0123456789abcdef");
  expect((await compactVerify(whole, key)).protectedHeader).toEqual({ alg: "HS256", kid: "abcdef" });

  const anonymous = cluster.clientAs({ username: "system:anonymous", groups: ["system:unauthenticated"] });
  expect((await anonymous.get(configMaps, { namespace: "kube-public", name: "cluster-info" })).data).toBeDefined();
  await expect(anonymous.list(configMaps, { namespace: "kube-public" })).rejects.toThrow("forbidden");
  await cluster.client.delete(secrets, { namespace: "kube-system", name: "bootstrap-token-abcdef" });
  await find((data) => !("jws-kubeconfig-abcdef" in data));
});

test("an expired bootstrap token is deleted", async () => {
  await using cluster = await startCluster({ controllers: true });
  const informer = cluster.informers.informer(secrets);
  const end = (ms: number) => ({ expiration: formatTime(Date.now() + ms) });
  await cluster.client.create(secrets, tokenSecret("endnow", end(2_000)));
  await cluster.client.create(secrets, tokenSecret("endedx", end(-60_000)));
  await cluster.client.create(secrets, tokenSecret("stays0", end(3_600_000)));
  await cluster.client.create(secrets, tokenSecret("always"));
  const left = () =>
    [...informer.list()].flatMap(({ type, metadata }) =>
      type === "bootstrap.kubernetes.io/token" ? [metadata.name.slice("bootstrap-token-".length)] : [],
    );
  await cluster.until(() => left().sort().join() === "always,stays0", informer);
});
