import { requestJson } from "#cli/connection/session.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { TokenInfo } from "#cluster/api/index.ts";
import { tokensPath } from "./tokens.ts";

const syntax = defineCommand("list", "list join tokens, without their secrets")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent token list");

type Options = OptionsOf<typeof syntax>;

export const tokenListCommand = syntax.runs("non-destructive", listTokens);

async function listTokens(io: Io, options: Options): Promise<void> {
  const all = await requestJson<readonly TokenInfo[]>(io, options, "GET", tokensPath);
  if (isDataFormat(options.output)) return io.out(formatData(all, options.output));
  if (all.length === 0) return io.error('No tokens. Create one with "agent token create".\n');
  const rows = all.map(({ id, role, expires, expired, uses, maxUses, lastUsed, lastUsedBy, description }) => [
    id,
    role,
    expired ? "expired" : expires || "never",
    maxUses === 0 ? String(uses) : `${uses} of ${maxUses}`,
    lastUsed === "" ? "never" : `${lastUsed} by ${lastUsedBy}`,
    description,
  ]);
  io.out(formatTable(["ID", "ROLE", "EXPIRES", "USES", "LAST USED", "DESCRIPTION"], rows));
}
