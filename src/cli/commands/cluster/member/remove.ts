import { requestJson } from "#cli/connection/session.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { keysOnDiskWarning } from "../exposure-warnings.ts";
import { memberPath } from "./members.ts";

const syntax = defineCommand("remove <node>", "remove a node that is permanently lost")
  .connected()
  .examples("agent member remove rack2-a");

type Options = OptionsOf<typeof syntax>;

export const memberRemoveCommand = syntax.runs(removeMember);

async function removeMember(io: Io, name: string, options: Options): Promise<void> {
  const { role } = await withProgress(io, `removing ${name}`, () =>
    requestJson<{ readonly role?: string }>(io, options, "DELETE", memberPath(name)),
  );
  io.out(`${name} was removed from the cluster; delete its Node with "agent delete node ${name}"\n`);
  if (role === "server") io.error(keysOnDiskWarning);
}
