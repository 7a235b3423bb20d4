import { defineCommand } from "../../program/syntax.ts";
import { metadataFlags, setMetadata } from "./set-metadata.ts";

export const annotateCommand = defineCommand("annotate [resource...]", "set and remove annotations")
  .with(metadataFlags("annotations"))
  .examples("agent annotate pod web-1 tier=front", "agent annotate pods --all tier-")
  .runs("destructive", (io, words, options) => setMetadata(io, "annotations", words, options));
