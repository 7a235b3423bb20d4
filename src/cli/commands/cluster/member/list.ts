import { requestJson } from "#cli/connection/session.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { membersPath } from "./members.ts";

const syntax = defineCommand("list", "list the nodes with their role in the store")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent member list");

type Options = OptionsOf<typeof syntax>;

export const memberListCommand = syntax.runs("non-destructive", listMembers);

async function listMembers(io: Io, options: Options): Promise<void> {
  const all = await requestJson<readonly MemberInfo[]>(io, options, "GET", membersPath);
  if (isDataFormat(options.output)) return io.out(formatData(all, options.output));
  io.out(formatMembers(all));
}

/** The LOST column appears only if a disk has lost entries. */
function formatMembers(all: readonly MemberInfo[]): string {
  const hasLosses = all.some(({ lostEntries }) => lostEntries !== undefined);
  const rows = all.map(({ name, role, id, address, zone, behind, isActive, lostEntries }) => [
    name,
    role,
    id || "-",
    address,
    zone || "-",
    behind === undefined ? "-" : String(behind),
    isActive === undefined ? "-" : isActive ? "yes" : "no",
    ...(hasLosses ? [lostEntries === undefined ? "-" : String(lostEntries)] : []),
  ]);
  const columns = ["NAME", "ROLE", "MEMBER", "ADDRESS", "ZONE", "BEHIND", "REACHABLE"];
  return formatTable(hasLosses ? [...columns, "LOST"] : columns, rows);
}
