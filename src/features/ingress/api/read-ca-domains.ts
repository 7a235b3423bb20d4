import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import { caDomainsOf } from "./routing/ca-domains.ts";

export async function readCaDomains(client: Client): Promise<readonly string[]> {
  const own = await undefinedIfNotFound(
    client.get(resourceReferences.ingressClasses, { name: builtInIngressClassName }),
  );
  return caDomainsOf({ get: () => own });
}
