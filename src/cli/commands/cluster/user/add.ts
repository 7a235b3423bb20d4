import { type Client, ensureNamespace, resourceReferences } from "#api/client/index.ts";
import { isReason, parseWarningHeader } from "#api/index.ts";
import {
  formatRole,
  hasGrant,
  networkLabelPrefix,
  podSecurityEnforceLabel as enforceLabel,
  type UserRole,
  userRoles,
} from "#api/kubun/index.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import { askYesOrNo } from "#cli/terminal/confirm.ts";
import type { Io } from "#cli/terminal/io.ts";
import { displayName } from "#lib/base/index.ts";
import { parseDays } from "../certs/certificates.ts";
import { requestKubeconfig } from "./request-kubeconfig.ts";

const syntax = defineCommand(
  "add <name>",
  "grant a role to a user, and print a kubeconfig",
  "Bind a role to a user, and print a kubeconfig with a new client certificate. The role applies to the namespace " +
    "given with -n, or else to the whole cluster. A missing namespace is created, with baseline Pod Security. " +
    "Run it again to add a role or to renew the kubeconfig.",
)
  .choice("--role <role>", "view, edit, admin or cluster-admin (required)", userRoles)
  .option("--ttl <time>", "lifetime of the kubeconfig, such as 12h or 90d (default: 365d)")
  .outputs("json", "yaml")
  .connected()
  .examples("agent user add jane --role edit -n shop > jane.yaml", "agent user add ci --role edit -n shop --ttl 90d");

type Options = OptionsOf<typeof syntax>;

export const userAddCommand = syntax.runs("non-destructive", addUser);

async function addUser(io: Io, name: string, options: Options): Promise<void> {
  const { role, namespace, ttl, output } = options;
  if (role === undefined) throw new UsageError(`--role is required; choose one of ${userRoles.join(", ")}`);
  const ttlMs = ttl === undefined ? undefined : parseDays(ttl);
  const session = await openSession(io, options);
  if (namespace !== undefined) await createMissingNamespace(io, session.client, namespace, role);
  if (namespace !== undefined && role !== "view") await warnAboutNetworks(io, session.client, name, namespace);
  const issued = await requestKubeconfig(session, { name, role, namespace, ttlMs });
  io.out(isDataFormat(output) ? formatData(issued, output) : issued.kubeconfig);
  io.error(
    `User ${name} has the role ${role} in ${namespace ?? "all namespaces"}. The kubeconfig expires ${issued.expires}.\n`,
  );
  for (const other of issued.roles.filter((each) => each.role !== role || each.namespace !== (namespace ?? ""))) {
    io.error(
      `Warning: ${name} also has the role ${formatRole(other)}, from the existing binding ${displayName(other.binding)}.\n`,
    );
  }
  // `warnAboutRoot` words Pod Security's warnings itself.
  const { client } = await openSession({ ...io, error: () => undefined }, options);
  await warnAboutRoot(io, client, { name, role, namespace });
}

/** A new namespace has no workloads that Pod Security could break, so it is enforced without a question. */
async function createMissingNamespace(io: Io, client: Client, name: string, role: UserRole): Promise<void> {
  const warn = (text: string) => io.error(`Warning: ${text}.\n`);
  if (await ensureNamespace({ client, namespace: name, warn, isForTenant: role !== "view" }))
    io.error(
      `Created namespace ${name} with ${enforceLabel}=baseline, which forbids privileged pods, host paths and host ports.\n`,
    );
}

async function warnAboutNetworks(io: Io, client: Client, name: string, namespace: string): Promise<void> {
  const { items } = await client.list(resourceReferences.namespaces).catch((error: unknown) => {
    if (isReason(error, "Forbidden")) return { items: [] };
    throw error;
  });
  const own = items.find(({ metadata }) => metadata.name === namespace);
  for (const label of Object.keys(own?.metadata.labels ?? {})) {
    if (!label.startsWith(networkLabelPrefix) || !hasGrant(own, label)) continue;
    const others = items.filter((each) => each !== own && hasGrant(each, label)).map(({ metadata }) => metadata.name);
    if (others.length === 0) continue;
    io.error(
      `Warning: ${name} can reach the services of the network ${label.slice(networkLabelPrefix.length)} in ` +
        `${others.join(", ")}. To prevent that, run:\n  agent label namespace ${namespace} ${label}-\n`,
    );
  }
}

/** Warns if the role lets its holder run privileged pods, and offers to prevent that. */
async function warnAboutRoot(
  io: Io,
  client: Client,
  { name, role, namespace }: { readonly name: string; readonly role: UserRole; readonly namespace: string | undefined },
): Promise<void> {
  if (role === "view" || (role === "cluster-admin" && namespace === undefined)) return;
  const warn = (why: string) => io.error(`Warning: ${name} can become root on every node, ${why}\n`);
  if (namespace === undefined) {
    return warn(
      "through any namespace without Pod Security. To prevent that, revoke the user and add it with -n NAMESPACE.",
    );
  }
  if (role === "cluster-admin") {
    return warn(
      "because this role can turn off the namespace's Pod Security. To prevent that, revoke the user and add it with --role admin.",
    );
  }
  const { namespaces } = resourceReferences;
  const found = await client.get(namespaces, { name: namespace }).catch(() => undefined);
  if (["baseline", "restricted"].includes(found?.metadata.labels?.[enforceLabel] ?? ""))
    return warnAboutPods(client, namespace, warn);
  warn(
    `${found ? "because" : "if"} namespace ${namespace} has no label that enforces Pod Security. To prevent that, run:\n` +
      `  agent label namespace ${namespace} ${enforceLabel}=baseline --overwrite`,
  );
  await warnAboutPods(client, namespace, warn);
  const question = "New pods there can then not be privileged, or use host paths or host ports. Run it now?";
  if (!io.canAsk || !(await askYesOrNo(io, question))) return;
  await client.patch(
    namespaces,
    { name: namespace },
    { metadata: { labels: { [enforceLabel]: "baseline" } } },
    { type: "merge" },
  );
  io.error(`namespace/${namespace} labeled\n`);
}

/** Pod Security does not stop the pods that were created before it was enforced, and the user can enter them. */
async function warnAboutPods(client: Client, namespace: string, warn: (why: string) => void): Promise<void> {
  // Admission checks a namespace's existing pods whenever its version changes. A future version means the latest.
  const labels = { [enforceLabel]: "baseline", [`${enforceLabel}-version`]: "v1.999" };
  const dryRun = client.raw(`/api/v1/namespaces/${namespace}?dryRun=All`, {
    method: "PATCH",
    headers: { "content-type": "application/merge-patch+json" },
    body: JSON.stringify({ metadata: { labels } }),
  });
  // A caller who may not label the namespace gets no answer.
  const [, ...pods] = parseWarningHeader((await dryRun.catch(() => undefined))?.headers.get("warning") ?? null);
  if (pods.length > 0) warn(`by entering these pods, which Pod Security would reject:\n  ${pods.join("\n  ")}`);
}
