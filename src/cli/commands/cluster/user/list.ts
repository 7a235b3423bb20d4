import { formatRole, shortCredentialId, type UserCredential, usersPath } from "#api/kubun/index.ts";
import { requestJson } from "#cli/connection/session.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";

const syntax = defineCommand("list", "list user credentials, their roles and their last use")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent user list");

export const userListCommand = syntax.runs("non-destructive", listUsers);

async function listUsers(io: Io, options: OptionsOf<typeof syntax>): Promise<void> {
  const all = await requestJson<readonly UserCredential[]>(io, options, "GET", usersPath);
  if (isDataFormat(options.output)) return io.out(formatData(all, options.output));
  const rows = all.map(({ name, id, status, roles, expires, lastUsed, source, issuedBy }) => [
    name,
    shortCredentialId(id),
    status,
    [...new Set(roles.map(formatRole))].join(", ") || "<none>",
    toSeconds(expires),
    toSeconds(lastUsed) || "never",
    issuedBy === "" ? source : `${source} (${issuedBy})`,
  ]);
  io.out(formatTable(["NAME", "ID", "STATUS", "ROLES", "EXPIRES", "LAST USED", "SOURCE"], rows));
}

const toSeconds = (time: string): string => time.replace(/\.\d+/, "");
