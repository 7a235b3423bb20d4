import { defineCommand } from "../../program/syntax.ts";
import { metadataFlags, setMetadata } from "./set-metadata.ts";

export const labelCommand = defineCommand("label [resource...]", "set and remove labels")
  .with(metadataFlags("labels"))
  .examples("agent label pod web-1 tier=front", "agent label pods --all tier-")
  .runs("destructive", (io, words, options) => setMetadata(io, "labels", words, options));
