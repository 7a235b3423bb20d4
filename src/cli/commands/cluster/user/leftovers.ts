/** Finds what a revoked user may have left for later deployments to pick up. */
import * as v from "valibot";
import { composeVariablesLabel, releaseOfLabel } from "#api/application/index.ts";
import { type Client, listLoadedImages, resourceReferences } from "#api/client/index.ts";
import { imageNamespaceOf, withoutTaggedDigests } from "#api/index.ts";
import { errorMessage, shortLine } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";

/**
 * Returns one line for each image, each project's stored variables and each application's releases by `user`,
 * and for each list that failed. Never rejects.
 *
 * @param namespace undefined for all namespaces
 */
export async function describeLeftovers(
  client: Client,
  namespace: string | undefined,
  user: string,
): Promise<readonly string[]> {
  const unlisted = (what: string) => (error: unknown) => [
    `the ${what} in ${namespace ?? "all namespaces"}, which could not be listed: ${shortLine(errorMessage(error))}`,
  ];
  return [
    ...(await describeImages(client, namespace).catch(unlisted("images"))),
    ...(await describeVariables(client, namespace).catch(unlisted("stored variables"))),
    ...(await describeReleases(client, namespace, user).catch(unlisted("releases"))),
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

const recordSchema = v.object({ number: v.number(), user: v.string(), authors: v.optional(v.array(v.string())) });

async function describeReleases(
  client: Client,
  namespace: string | undefined,
  user: string,
): Promise<readonly string[]> {
  const { items } = await client.list(resourceReferences.configMaps, { namespace, labelSelector: releaseOfLabel });
  const releases = items.flatMap(({ metadata, data }) => {
    const { number = 0, user: author, authors = [] } = tryDecodeJson(recordSchema, data?.["release"]) ?? {};
    const application = `${metadata.namespace}/${metadata.labels![releaseOfLabel]!.replace(/^(compose|deploy)-/, "")}`;
    return [author, ...authors].includes(user) ? { application, number } : [];
  });
  return Array.from(
    Map.groupBy(releases, ({ application }) => application),
    ([application, own]) =>
      `releases of ${application}: ${own
        .map(({ number }) => number)
        .sort((a, b) => a - b)
        .join(", ")}`,
  );
}
