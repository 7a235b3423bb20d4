import { resourceReferences } from "#api/client/index.ts";
import type { Session } from "#cli/connection/index.ts";
import { ingressControllerName } from "#features/ingress/api/routing/index.ts";

/** Adds the class names that manifests written for minikube and kind expect. Neither class becomes the default. */
export async function createCompatibleClasses({ client }: Pick<Session, "client">): Promise<void> {
  const { storageClasses, ingressClasses } = resourceReferences;
  const local = await client.get(storageClasses, { name: "local" });
  await client.create(storageClasses, { ...local, metadata: { name: "standard" } });
  await client.create(ingressClasses, { metadata: { name: "nginx" }, spec: { controller: ingressControllerName } });
}
