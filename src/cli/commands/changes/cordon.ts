import { defineCommand } from "../../program/syntax.ts";
import { mutationFlags } from "./flags.ts";
import { cordon } from "./unschedulable.ts";

export const cordonCommand = defineCommand("cordon [node...]", "mark a node as unschedulable")
  .with(mutationFlags)
  .examples("agent cordon n1")
  .runs("non-destructive", (io, words, options) => cordon(io, words, options, true));
