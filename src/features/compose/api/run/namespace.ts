/**
 * Labels a project's namespace with what its files need and only an administrator may allow
 * (docs/internals/security.md#namespace-grants).
 */
import { resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import {
  administratorsOnlyLabel,
  formatLabelCommand,
  isAdministratorsOnly,
  mayHaveHadTenant,
  networkLabelPrefix,
  podSecurityEnforceLabel,
} from "#api/kubun/index.ts";
import type { ConvertedProject } from "../convert/convert.ts";
import { networkGrantsOf } from "../convert/network.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";
import { ComposeError } from "../diagnostics.ts";
import type { ProjectHandle } from "./observer.ts";

const { namespaces, pods, roleBindings } = resourceReferences;

type Labels = Readonly<Record<string, string>>;

/**
 * Sets the labels that the caller may set, and warns about the others. The namespace must exist.
 *
 * @param isLocal false if the files came from the cluster. A tenant may have written them, so nothing is granted.
 * @returns the project, converted for the namespace's new labels
 * @throws ComposeError if Pod Security would reject one of `services`
 */
export async function prepareNamespace(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  { isLocal, services }: { readonly isLocal: boolean; readonly services: readonly string[] },
): Promise<ConvertedProject> {
  const [labels, violations] = await Promise.all([
    readNamespaceLabels(handle),
    findViolations(handle, conversion, services),
  ]);
  if (violations.length > 0 && !(isLocal && (await tryLiftPodSecurity(handle, labels)))) {
    const command = formatLabelCommand(handle.namespace, podSecurityEnforceLabel, "privileged");
    const advice = `An administrator can allow this with "${command}". The namespace's users can then become root on every node.`;
    throw new ComposeError([...violations, advice, "No service was changed."].join("\n"));
  }
  const networks = missingGrantsOf(conversion, labels);
  if (networks.length === 0) return conversion;
  for (const label of networks) await joinNetwork(handle, label, isLocal);
  return conversion.retarget({ namespaceLabels: await readNamespaceLabels(handle) });
}

/** Warns about what `prepareNamespace` would do for local files. */
export async function previewNamespace(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  services: readonly string[],
): Promise<void> {
  const { namespace, warn } = handle;
  const labels = await readNamespaceLabels(handle);
  for (const violation of await findViolations(handle, conversion, services))
    warn(`${violation}; "up" would make ${namespace} privileged if it has only administrators, and fail otherwise`);
  for (const label of missingGrantsOf(conversion, labels)) {
    const members = await readMembers(handle, label);
    if (members?.withTenants.length !== 0) warn(describeClosedNetwork(namespace, label, members?.withTenants));
    else if (members.others.length > 0)
      warn(
        `the namespace ${namespace} would share the network ${networkNameOf(label)} with ${members.others.join(", ")}`,
      );
  }
}

const missingGrantsOf = ({ project }: ConvertedProject, labels: Labels): readonly string[] =>
  networkGrantsOf(project).filter((label) => labels[label] !== "true");

const networkNameOf = (label: string): string => label.slice(networkLabelPrefix.length);

async function findViolations(
  handle: ProjectHandle,
  conversion: ConvertedProject,
  services: readonly string[],
): Promise<readonly string[]> {
  return (await Promise.all(services.map((name) => findViolation(handle, conversion, name)))).flat();
}

/** Asks the server with a dry run, because only it knows the exemptions. The deployment reports any other rejection. */
async function findViolation(
  { client, namespace }: ProjectHandle,
  { services }: ConvertedProject,
  name: string,
): Promise<readonly string[]> {
  const { metadata, spec } = serviceTemplateOf(services.get(name)!.workload);
  try {
    await client.create(pods, { metadata: { ...metadata, namespace, generateName: "check-" }, spec }, { dryRun: true });
    return [];
  } catch (error) {
    if (!isReason(error, "Forbidden", "Invalid", "BadRequest", "NotFound")) throw error;
    const [violation] = /violates PodSecurity .*/.exec((error as Error).message) ?? [];
    return violation === undefined ? [] : [`${name} ${violation}`];
  }
}

/** Returns false if the level may confine a tenant, or if the caller may not change it. */
async function tryLiftPodSecurity(handle: ProjectHandle, labels: Labels): Promise<boolean> {
  const { client, namespace, report } = handle;
  try {
    if (!isAdministratorsOnly(labels, (await client.list(roleBindings, { namespace })).items)) return false;
  } catch (error) {
    if (isReason(error, "Forbidden")) return false;
    throw error;
  }
  // Only an administrator may remove the grant, so the server rejects this patch from anyone else.
  if (!(await tryLabel(handle, { [podSecurityEnforceLabel]: "privileged", [administratorsOnlyLabel]: null })))
    return false;
  report(`namespace ${namespace}`, "Allows host access");
  return true;
}

/** Staging and production often have the same file, so a network's name alone never connects a tenant to others. */
async function joinNetwork(handle: ProjectHandle, label: string, isLocal: boolean): Promise<void> {
  const { namespace, warn } = handle;
  const members = isLocal ? await readMembers(handle, label) : undefined;
  if (members?.withTenants.length === 0 && (await tryLabel(handle, { [label]: "true" }))) {
    if (members.others.length > 0)
      warn(
        `the namespace ${namespace} now shares the network ${networkNameOf(label)} with ${members.others.join(", ")}`,
      );
    return;
  }
  warn(describeClosedNetwork(namespace, label, members?.withTenants));
}

function describeClosedNetwork(namespace: string, label: string, withTenants: readonly string[] = []): string {
  const reason =
    withTenants.length > 0
      ? `, because current or former users of ${withTenants.join(", ")} could reach all services on it`
      : "";
  return (
    `the network ${networkNameOf(label)} is closed to other namespaces${reason}; to share it, have an administrator run ` +
    `"${formatLabelCommand(namespace, label)}", and deploy again`
  );
}

/** Returns the network's other namespaces, and whose tenants joining would connect. Undefined if that may not be read. */
async function readMembers(handle: ProjectHandle, label: string) {
  const { client, namespace } = handle;
  try {
    const { items } = await client.list(namespaces, { labelSelector: `${label}=true` });
    const others = items.map(({ metadata }) => metadata.name);
    if (others.length === 0) return { others, withTenants: [] };
    const bindings = Map.groupBy((await client.list(roleBindings)).items, ({ metadata }) => metadata.namespace);
    const labels = new Map([[namespace, await readNamespaceLabels(handle)]]);
    for (const { metadata } of items) labels.set(metadata.name, metadata.labels ?? {});
    const withTenants = [...labels.keys()].filter((name) =>
      mayHaveHadTenant(labels.get(name), bindings.get(name) ?? []),
    );
    return { others, withTenants };
  } catch (error) {
    if (isReason(error, "Forbidden")) return undefined;
    throw error;
  }
}

/** Returns false if the caller may not set the labels. */
async function tryLabel(
  { client, namespace: name }: ProjectHandle,
  labels: Record<string, string | null>,
): Promise<boolean> {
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
