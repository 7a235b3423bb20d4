/** Finds what a revoked user may have left for later deployments to pick up. */
import { composeVariablesLabel } from "#api/application/index.ts";
import { type Client, listLoadedImages, resourceReferences } from "#api/client/index.ts";
import { imageNamespaceOf, withoutTaggedDigests } from "#api/index.ts";
import { errorMessage, shortLine } from "#lib/base/index.ts";

/**
 * Returns one line for each image and each project's stored variables, and for each list that failed. Never rejects.
 *
 * @param namespace undefined for all namespaces
 */
export async function describeLeftovers(client: Client, namespace: string | undefined): Promise<readonly string[]> {
  const unlisted = (what: string) => (error: unknown) => [
    `the ${what} in ${namespace ?? "all namespaces"}, which could not be listed: ${shortLine(errorMessage(error))}`,
  ];
  return [
    ...(await describeImages(client, namespace).catch(unlisted("images"))),
    ...(await describeVariables(client, namespace).catch(unlisted("stored variables"))),
  ];
}

async function describeImages(client: Client, namespace: string | undefined): Promise<readonly string[]> {
  return withoutTaggedDigests(await listLoadedImages(client, namespace))
    .filter(({ spec }) => namespace === undefined || imageNamespaceOf(spec.reference) === namespace)
    .map(({ spec }) => `image ${spec.reference}`);
}

async function describeVariables(client: Client, namespace: string | undefined): Promise<readonly string[]> {
  const { items } = await client.list(resourceReferences.secrets, { namespace, labelSelector: composeVariablesLabel });
  return items.flatMap(({ metadata, data = {} }) => {
    const project = `${metadata.namespace}/${metadata.labels?.[composeVariablesLabel]}`;
    const names = shortLine(Object.keys(data).join(", "), 2_000);
    return names ? `stored variables of ${project}: ${names}` : [];
  });
}
