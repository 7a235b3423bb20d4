/** Labels a project's namespace with what its files need and only an administrator may allow (decision 0240). */
import { resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import { formatLabelCommand, networkLabelPrefix } from "#api/kubun/index.ts";
import type { ConvertedProject } from "../convert/convert.ts";
import { networkGrantsOf } from "../convert/network.ts";
import type { ProjectHandle } from "./observer.ts";

const { namespaces } = resourceReferences;

type Labels = Readonly<Record<string, string>>;

/**
 * Sets the labels that the caller may set, and warns about the others. The namespace must exist.
 *
 * @param isLocal false if the files came from the cluster. A tenant may have written them, so nothing is granted.
 * @returns the project, converted for the namespace's new labels
 */
export async function prepareNamespace(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  { isLocal }: { readonly isLocal: boolean },
): Promise<ConvertedProject> {
  const labels = await readNamespaceLabels(handle);
  const networks = networkGrantsOf(conversion.project).filter((label) => labels[label] !== "true");
  if (networks.length === 0) return conversion;
  for (const label of networks) await joinNetwork(handle, label, isLocal);
  return conversion.retarget({ namespaceLabels: await readNamespaceLabels(handle) });
}

async function joinNetwork(handle: ProjectHandle, label: string, isLocal: boolean): Promise<void> {
  const { client, namespace, warn } = handle;
  const network = label.slice(networkLabelPrefix.length);
  if (!isLocal || !(await tryLabel(handle, { [label]: "true" }))) {
    return warn(
      `the network ${network} is closed to other namespaces; to share it, have an administrator run ` +
        `"${formatLabelCommand(namespace, label)}", and deploy again`,
    );
  }
  const { items } = await client.list(namespaces, { labelSelector: `${label}=true` });
  const others = items.map(({ metadata }) => metadata.name).filter((name) => name !== namespace);
  if (others.length === 0) return;
  warn(
    `the namespace ${namespace} now shares the network ${network} with ${others.join(", ")}; ` +
      "anyone who may deploy to one of them can reach all services on it",
  );
}

/** Returns false if the caller may not set the labels. */
async function tryLabel({ client, namespace: name }: ProjectHandle, labels: Labels): Promise<boolean> {
  try {
    await client.patch(namespaces, { name }, { metadata: { labels } }, { type: "merge" });
    return true;
  } catch (error) {
    if (isReason(error, "Forbidden")) return false;
    throw error;
  }
}

/** Returns no labels if the namespace does not exist, or if the caller may not read it. */
export async function readNamespaceLabels({ client, namespace: name }: ProjectHandle): Promise<Labels> {
  try {
    return (await client.get(namespaces, { name })).metadata.labels ?? {};
  } catch (error) {
    if (isReason(error, "Forbidden", "NotFound")) return {};
    throw error;
  }
}
