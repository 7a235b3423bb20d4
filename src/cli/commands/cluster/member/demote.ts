import { defineCommand } from "#cli/program/syntax.ts";
import { changeMemberRole } from "./members.ts";

export const memberDemoteCommand = defineCommand("demote <node>", "demote a voter to a learner (a non-voting replica)")
  .connected()
  .examples("agent member demote rack2-a")
  .runs("non-destructive", (io, name, options) => changeMemberRole(io, name, "learner", options));
