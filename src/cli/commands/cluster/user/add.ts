import { type Client, ensureNamespace, resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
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
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { displayName } from "#lib/base/index.ts";
import { parseDays } from "../certs/certificates.ts";
import { requestKubeconfig } from "./request-kubeconfig.ts";
import { findRootAccess } from "./root-access.ts";

const syntax = defineCommand(
  "add <name>",
  "grant a role to a user, and print a kubeconfig",
  "Bind a role to a user, and print a kubeconfig with a new client certificate. The role applies to the namespace " +
    "given with -n, or else to the whole cluster. The namespace is created if it is missing, and gets baseline Pod Security " +
    "if its pods meet that. If the user could still become root on the nodes, the command asks first. " +
    "Run it again to add a role or to renew the kubeconfig.",
)
  .choice("--role <role>", "view, edit, admin or cluster-admin (required)", userRoles)
  .option("--ttl <time>", "lifetime of the kubeconfig, such as 12h or 90d (default: 365d)")
  .connected()
  .examples("agent user add jane --role edit -n shop > jane.yaml", "agent user add ci --role edit -n shop --ttl 90d");

type Options = OptionsOf<typeof syntax>;

export const userAddCommand = syntax.plans(planUser);

const baselineEffect = `${enforceLabel}=baseline, which forbids privileged pods, host paths and host ports`;

async function planUser(io: Io, name: string, options: Options): Promise<Plan> {
  const { role, namespace, ttl } = options;
  if (role === undefined) throw new UsageError(`--role is required; choose one of ${userRoles.join(", ")}`);
  const ttlMs = ttl === undefined ? undefined : parseDays(ttl);
  // `findRootAccess` words Pod Security's warnings itself.
  const [session, quiet] = await Promise.all([
    openSession(io, options),
    openSession({ ...io, error: () => undefined }, options),
  ]);
  const { how, needsBaseline = false } = await findRootAccess(quiet.client, role, namespace);
  const grant = `the role ${role} in ${namespace ?? "all namespaces"}`;
  const isAdministrator = role === "cluster-admin" && namespace === undefined;
  const text =
    `User ${name} gets ${grant}.\n` +
    (needsBaseline ? `The namespace gets ${baselineEffect}.\n` : "") +
    (how === undefined ? "" : `Warning: ${name} can become root on every node, ${how}\n`);
  return {
    interaction: how === undefined ? "quiet" : "confirm",
    describe: () => ({
      text,
      data: { name, role, namespace, needsBaseline, grantsRoot: isAdministrator || how !== undefined },
    }),
    async apply(print) {
      if (needsBaseline) await enforceBaseline(io, session.client, namespace!);
      if (namespace !== undefined) await createMissingNamespace(io, session.client, namespace, role);
      if (namespace !== undefined && role !== "view") await warnAboutNetworks(io, session.client, name, namespace);
      const issued = await requestKubeconfig(session, { name, role, namespace, ttlMs });
      print({ text: issued.kubeconfig, data: issued });
      const root = isAdministrator ? ", and is root on every node" : "";
      io.error(`User ${name} has ${grant}${root}. The kubeconfig expires ${issued.expires}.\n`);
      for (const other of issued.roles.filter((each) => each.role !== role || each.namespace !== (namespace ?? ""))) {
        io.error(
          `Warning: ${name} also has the role ${formatRole(other)}, from the existing binding ${displayName(other.binding)}.\n`,
        );
      }
    },
  };
}

async function enforceBaseline(io: Io, client: Client, name: string): Promise<void> {
  const patch = { metadata: { labels: { [enforceLabel]: "baseline" } } };
  await client.patch(resourceReferences.namespaces, { name }, patch, { type: "merge" });
  io.error(`Labeled namespace ${name} with ${baselineEffect}.\n`);
}

/** A new namespace has no workloads that Pod Security could break, so it is enforced without a question. */
async function createMissingNamespace(io: Io, client: Client, name: string, role: UserRole): Promise<void> {
  const warn = (text: string) => io.error(`Warning: ${text}.\n`);
  if (await ensureNamespace({ client, namespace: name, warn, isForTenant: role !== "view" }))
    io.error(`Created namespace ${name} with ${baselineEffect}.\n`);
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
