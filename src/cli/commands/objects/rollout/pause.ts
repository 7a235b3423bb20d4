import { defineCommand } from "#cli/program/syntax.ts";
import { workloadFlags, setPaused } from "./workloads.ts";

export const rolloutPauseCommand = defineCommand(
  "pause [deployment...]",
  "stop rolling out changes to the pod template",
)
  .with(workloadFlags)
  .examples("agent rollout pause deploy/web")
  .runs("non-destructive", (io, words, options) => setPaused(io, words, options, true));
