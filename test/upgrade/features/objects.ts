/** Compares the objects that the other features have created, whatever they are. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import type { KubeObject } from "#api/index.ts";
import type { Site } from "../site.ts";
import { defineFeature } from "./feature.ts";

const compared = [
  "namespaces,serviceaccounts,configmaps,secrets,services,persistentvolumeclaims,persistentvolumes",
  "deployments,replicasets,statefulsets,ingresses,networkpolicies,horizontalpodautoscalers,rolebindings",
].join();

const isUsers = ({ metadata }: KubeObject) => !metadata.namespace?.startsWith("kube-");
const idOf = ({ kind, metadata }: KubeObject) => `${kind} ${metadata.namespace ?? ""}/${metadata.name}`;
const isKubunKey = (key: string) => /^[a-z.-]*kubun\.dev\//.test(key);

/** Omits what a restart may change, and kubun's own labels and annotations, which a conversion may rename. */
function contentOf({ metadata: { uid, labels, annotations, creationTimestamp }, ...object }: KubeObject): object {
  const content = { ...object, status: undefined, metadata: { uid, labels, annotations, creationTimestamp } };
  const isOmitted = (key: string) => isKubunKey(key) || key === "kubectl.kubernetes.io/last-applied-configuration";
  return JSON.parse(JSON.stringify(content, (key, value: unknown) => (isOmitted(key) ? undefined : value)));
}

async function readContents(site: Site): Promise<Record<string, object>> {
  const objects = (await site.list(`${compared} -A`)).filter(isUsers);
  return Object.fromEntries(objects.map((object) => [idOf(object), contentOf(object)]));
}

/** Returns the labels, annotations and selectors of kubun that the current reference does not list. */
export async function findUnknownKeys(site: Site): Promise<readonly string[]> {
  const names = readFileSync("docs/reference/public-names.txt", "utf8");
  const known = [...names.matchAll(/^key (\S+)/gm)].map(([, key]) => key!);
  // Users wrote this one, and the changelog tells them what replaces it.
  known.push("local.kubun.dev/failover-after");
  const isKnown = (key: string) => known.some((each) => (each.endsWith("/") ? key.startsWith(each) : key === each));
  const unknown: string[] = [];
  for (const object of await site.list(`${compared},pods,nodes,ingressclasses,storageclasses,clusterrolebindings -A`)) {
    JSON.stringify(object, (key, value: unknown) => {
      if (isKubunKey(key) && !isKnown(key)) unknown.push(`${idOf(object)}: ${key}`);
      return value;
    });
  }
  return unknown;
}

export const objects = defineFeature({
  name: "all objects, without a key that the current binary ignores",
  storedIn: "snapshot",
  create: readContents,
  async check(site, recorded, source) {
    const present = await readContents(site);
    // A restore may move a volume to another node.
    const isKept = (id: string) => source !== "backup" || !id.startsWith("PersistentVolume");
    // kubun may renew a host's certificate at any time. The applications' features check that the old CA verifies it.
    const issued = (await site.list("secrets -A")).filter(({ metadata }) => metadata.annotations?.["kubun.dev/issuer"]);
    const anyPair = { data: { "tls.crt": expect.any(String), "tls.key": expect.any(String) } };
    const renewed = new Map(issued.map((each) => [idOf(each), anyPair]));
    const expected = Object.entries(recorded).filter(([id]) => isKept(id));
    expect(expected.map(([id]) => id).filter((id) => !present[id])).toEqual([]);
    for (const [id, content] of expected) expect(present[id], id).toMatchObject({ ...content, ...renewed.get(id) });
    expect(await findUnknownKeys(site)).toEqual([]);
  },
});
