import { defineCommand } from "#cli/program/syntax.ts";
import { changeMemberRole } from "./members.ts";

export const memberPromoteCommand = defineCommand("promote <node>", "promote a server to a voter")
  .connected()
  .examples("agent member promote rack2-a")
  .runs("non-destructive", (io, name, options) => changeMemberRole(io, name, "voter", options));
