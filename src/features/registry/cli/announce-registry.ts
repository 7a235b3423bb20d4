import { resourceReferences } from "#api/client/index.ts";
import { dumpYaml, isReason } from "#api/index.ts";
import type { Session } from "#cli/connection/index.ts";
import { localRegistry } from "#node/runtime/images/index.ts";

/**
 * Creates the ConfigMap that Tilt and Skaffold read (KEP-1755). Does nothing if the ConfigMap exists or the user may
 * not create it.
 */
export async function publishLocalRegistryHosting({ client }: Pick<Session, "client">, host: string): Promise<void> {
  const data = { "localRegistryHosting.v1": dumpYaml({ host, hostFromContainerRuntime: localRegistry }) };
  await client
    .create(resourceReferences.configMaps, {
      metadata: { namespace: "kube-public", name: "local-registry-hosting" },
      data,
    })
    .catch((error: unknown) => {
      if (!isReason(error, "AlreadyExists", "Forbidden")) throw error;
    });
}
