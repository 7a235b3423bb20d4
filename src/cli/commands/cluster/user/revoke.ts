import {
  formatRole,
  type RevocationResult,
  shortCredentialId,
  type UserCredential,
  usersPath,
} from "#api/kubun/index.ts";
import { openSession, requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan, Report } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { displayName } from "#lib/base/index.ts";
import { describeLeftovers } from "./leftovers.ts";

const syntax = defineCommand(
  "revoke <name>",
  "revoke a user's credentials and roles",
  "Revoke all of a user's credentials, close their sessions, remove the bindings that `agent user add` created, and " +
    "delete the user's join tokens. A server replaces its own admin.kubeconfig when that is revoked.",
)
  .option("--id <id>", "revoke only this credential from `agent user list`, and keep the user's roles")
  .connected()
  .examples("agent user revoke jane", "agent user revoke kubernetes-admin --id 3f9a1c07b2de");

export const userRevokeCommand = syntax.plans(planRevocation);

function planRevocation(io: Io, name: string, options: OptionsOf<typeof syntax>): Plan {
  const { id } = options;
  if (options.namespace !== undefined) {
    throw new UsageError(
      `a user is revoked in all namespaces; to remove one role, run "agent delete rolebinding kubun:user:${name}:ROLE -n ${options.namespace}"`,
    );
  }
  return {
    interaction: "quiet",
    describe: async () => describeRevocation(name, id, await requestJson(io, options, "GET", usersPath)),
    async apply(print) {
      const query = new URLSearchParams({ name, ...(id !== undefined && { id }) });
      const result = await requestJson<RevocationResult>(io, options, "DELETE", `${usersPath}?${query.toString()}`);
      print({ text: `${changesOf(result).join("\n")}\n`, data: result });
      io.error(`${remaindersOf(result).join("\n")}\n`);
      await warnOfLeftovers(io, options, result);
      for (const failure of result.failures) io.error(`error: ${failure}; fix the cause, and revoke the user again\n`);
      return result.failures.length > 0 ? 1 : 0;
    },
  };
}

async function warnOfLeftovers(io: Io, options: OptionsOf<typeof syntax>, result: RevocationResult): Promise<void> {
  const { client } = await openSession(io, options);
  const lines: string[] = [];
  for (const namespace of result.writableNamespaces)
    lines.push(...(await describeLeftovers(client, namespace || undefined, result.name)));
  if (lines.length === 0) return;
  io.error(`Review what ${result.name} could have changed, because later deployments may use it:\n`);
  for (const line of lines) io.error(`  ${line}\n`);
}

function describeRevocation(name: string, id: string | undefined, all: readonly UserCredential[]): Report {
  const credentials = all.filter(
    (each) => each.name === name && [undefined, each.id, shortCredentialId(each.id)].includes(id),
  );
  if (credentials.length === 0)
    throw new UsageError(
      `${name} has no ${id === undefined ? "credentials" : `credential ${id}`}; see "agent user list"`,
    );
  const ids = credentials.map((each) => shortCredentialId(each.id)).join(", ");
  const rest = id === undefined ? `It also removes the user's join tokens, and the roles from "agent user add".\n` : "";
  return { text: `This revokes these credentials of ${name}: ${ids}.\n${rest}`, data: { name, credentials } };
}

const changesOf = ({ name, revoked, removedBindings, deletedJoinTokens }: RevocationResult): readonly string[] => [
  ...revoked.map((id) => `credential ${shortCredentialId(id)} of ${name} revoked`),
  ...removedBindings.map((each) => `role ${formatRole(each)} removed`),
  ...deletedJoinTokens.map((id) => `join token ${id} deleted`),
];

const remaindersOf = ({
  name,
  unconfirmedNodes,
  remainingBindings,
  publicBindings,
  remainingCredentials,
}: RevocationResult): readonly string[] => [
  ...unconfirmedNodes.map(
    (node) => `Warning: node ${node} did not confirm the revocation. It applies it when it reconnects.`,
  ),
  ...remainingCredentials.map(
    (each) =>
      `Warning: credential ${shortCredentialId(each.id)} of ${displayName(each.name)} was requested by ${each.issuedBy}, and is still ` +
      `valid. Revoke it too if ${name} may have a copy.`,
  ),
  ...remainingBindings.map(
    (each) =>
      `The binding ${displayName(each.binding)} still grants ${formatRole(each)} to any other credential named ${name}.`,
  ),
  ...publicBindings.map(
    (each) =>
      `Warning: the binding ${displayName(each.binding)} grants ${formatRole(each)} to anonymous or all authenticated users. ` +
      "Delete it unless that is intended.",
  ),
  `ServiceAccount tokens and Secrets that ${name} could obtain stay valid. Bindings and workloads that the user created remain.`,
];
