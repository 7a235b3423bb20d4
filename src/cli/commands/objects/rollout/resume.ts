import { defineCommand } from "#cli/program/syntax.ts";
import { workloadFlags, setPaused } from "./workloads.ts";

export const rolloutResumeCommand = defineCommand("resume [deployment...]", "resume a paused rollout")
  .with(workloadFlags)
  .examples("agent rollout resume deploy/web")
  .runs("non-destructive", (io, words, options) => setPaused(io, words, options, false));
