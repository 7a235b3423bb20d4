/** Reads the Ingresses for `agent check --ingresses`. */
import { resourceReferences } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { CheckResult } from "#app/index.ts";
import { type ConnectionOptions, openSession, readManifests } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";
import { checkIngresses } from "./ingress-checks.ts";

/** Reads from files, or from the kubeconfig's cluster, which does not have to be a kubun cluster. */
export async function readAndCheckIngresses(
  io: Io,
  options: ConnectionOptions & { readonly filename: readonly string[] },
): Promise<readonly CheckResult[]> {
  const { filename } = options;
  if (filename.length > 0) {
    const objects = await readManifests(io, { filename, recursive: true });
    // The routing code expects the fields of stored objects.
    const placed = objects.map((each) => ({
      spec: {},
      ...each,
      metadata: { name: "", uid: "", namespace: options.namespace ?? "default", ...each.metadata },
    }));
    const isSettings = ({ kind, metadata }: KubeObject) =>
      kind === "ConfigMap" && metadata.labels?.[nameLabel] === "ingress-nginx";
    return checkIngresses(
      placed.filter(({ kind }) => kind === "Ingress"),
      placed.filter(isSettings),
    );
  }
  const { client } = await openSession(io, options);
  const [ingresses, settings] = await Promise.all([
    client.list(resourceReferences.ingresses),
    client.list(resourceReferences.configMaps, { labelSelector: `${nameLabel}=ingress-nginx` }),
  ]);
  return checkIngresses(ingresses.items, settings.items);
}

const nameLabel = "app.kubernetes.io/name";
