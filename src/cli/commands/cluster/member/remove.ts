import { requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";
import { keysOnDiskWarning } from "../exposure-warnings.ts";
import { memberPath, membersPath } from "./members.ts";

const syntax = defineCommand("remove <node>", "remove a node that is permanently lost")
  .connected()
  .examples("agent member remove rack2-a");

type Options = OptionsOf<typeof syntax>;

export const memberRemoveCommand = syntax.plans(planRemoval);

function planRemoval(io: Io, name: string, options: Options): Plan {
  return {
    interaction: "quiet",
    async describe() {
      const members = await requestJson<readonly MemberInfo[]>(io, options, "GET", membersPath);
      const member = members.find((each) => each.name === name);
      if (member === undefined) throw new UsageError(`${name} is not a member; see "agent member list"`);
      const text = `This removes the ${member.role} ${name} and locks it out, unless the cluster cannot do without it.\n`;
      return { text, data: member };
    },
    async apply(print) {
      const { role } = await withProgress(io, `removing ${name}`, () =>
        requestJson<{ readonly role?: string }>(io, options, "DELETE", memberPath(name)),
      );
      const text = `${name} was removed from the cluster; delete its Node with "agent delete node ${name}"\n`;
      print({ text, data: { name, role } });
      if (role === "server") io.error(keysOnDiskWarning);
    },
  };
}
