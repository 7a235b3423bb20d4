/** Helpers to create definitions of custom resources in tests, and to wait until they are served. */
import type { Manifest } from "#api/index.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from "#api/types/apiextensions.v1.ts";
import type { TestResponse } from "../apiserver/harness.ts";
import { startCluster, type TestCluster } from "../controllers/cluster.ts";

export const crdCollectionPath = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

export const stringJsonSchema: JSONSchemaProps = { type: "string" };
export const preserveUnknownSchema: JSONSchemaProps = { type: "object", "x-kubernetes-preserve-unknown-fields": true };

export const specSchema = (
  properties: Record<string, JSONSchemaProps>,
  own: JSONSchemaProps = {},
): JSONSchemaProps => ({
  type: "object",
  properties: { spec: { type: "object", properties, ...own } },
});

export const crdVersion = (
  name: string,
  schema: JSONSchemaProps,
  own: Partial<CustomResourceDefinitionVersion> = {},
): CustomResourceDefinitionVersion => ({
  name,
  served: true,
  storage: false,
  schema: { openAPIV3Schema: schema },
  ...own,
});

/** A definition of `thingsPath.<group>`. The first version is the storage version. */
export function thingCrd(
  group: string,
  versions: readonly CustomResourceDefinitionVersion[],
  own: Partial<CustomResourceDefinitionSpec> = {},
): Manifest<CustomResourceDefinition> {
  const names = { plural: "things", kind: "Thing", ...own.names };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${names.plural}.${group}` },
    spec: {
      group,
      scope: "Namespaced",
      versions: versions.map((each, index) => ({ ...each, storage: index === 0 })),
      ...own,
      names,
    },
  };
}

export const startCustomCluster = (): Promise<TestCluster> => startCluster({ controllers: true });

/** Creates the definition and waits until its resource is served. */
export async function createCrd(
  { api }: TestCluster,
  wanted: Manifest<CustomResourceDefinition>,
): Promise<CustomResourceDefinition> {
  const { code, body, text: message } = await api.call("POST", crdCollectionPath, wanted);
  if (code !== 201) throw new Error(message);
  const { name, resourceVersion } = body.metadata;
  const events = await api.watch(
    `${crdCollectionPath}?fieldSelector=metadata.name=${name}&resourceVersion=${resourceVersion}`,
  );
  try {
    for (;;) {
      const event = await events.next();
      if (event === undefined) throw new Error(`nobody established ${name}`);
      const { status } = event.object as Manifest<CustomResourceDefinition>;
      if (status?.conditions?.some(({ type, status: is }) => type === "Established" && is === "True"))
        return event.object;
    }
  } finally {
    events.close();
  }
}

/** Deletes the definition and waits until it and its objects are gone. */
export async function deleteCrd({ api }: TestCluster, name: string): Promise<void> {
  const { body } = await api.call("DELETE", `${crdCollectionPath}/${name}`);
  const events = await api.watch(
    `${crdCollectionPath}?fieldSelector=metadata.name=${name}&resourceVersion=${body.metadata.resourceVersion}`,
  );
  for (let event = await events.next(); event?.type !== "DELETED"; event = await events.next()) {
    if (event === undefined) throw new Error(`${name} does not go`);
  }
  events.close();
}

export function thingsPath(group: string, name = "v1"): string {
  return `/apis/${group}/${name}/namespaces/default/things`;
}

export const thing = (group: string, name: string, own: object = {}, of = "v1") => ({
  apiVersion: `${group}/${of}`,
  kind: "Thing",
  metadata: { name },
  ...own,
});

/** Returns an error's status code and message. */
export const codeAndMessageOf = ({ code, body }: TestResponse): [number, string] => [code, body.message];
