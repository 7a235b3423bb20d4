import { defineCommand } from "../../program/syntax.ts";
import { mutationFlags } from "./flags.ts";
import { cordon } from "./unschedulable.ts";

export const uncordonCommand = defineCommand("uncordon [node...]", "mark a node as schedulable")
  .with(mutationFlags)
  .examples("agent uncordon n1")
  .runs("non-destructive", (io, words, options) => cordon(io, words, options, false));
