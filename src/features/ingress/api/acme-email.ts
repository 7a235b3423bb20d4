import { type Client, resourceReferences } from "#api/client/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";

/** Turns Let's Encrypt on for all of the cluster's hosts, and returns a line that says so. */
export async function registerAcmeEmail(client: Client, address: string): Promise<string> {
  const patch = { metadata: { annotations: { "kubun.dev/acme-email": address } } };
  await client.patch(resourceReferences.ingressClasses, { name: builtInIngressClassName }, patch, { type: "merge" });
  return "ingressclass.networking.k8s.io/kubun annotated: all hosts get certificates from Let's Encrypt\n";
}
