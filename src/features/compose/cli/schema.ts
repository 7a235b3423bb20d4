import { defineCommand } from "#cli/index.ts";
import { formatData } from "#cli/output/index.ts";
import { composeFileSchema } from "../api/index.ts";

export const composeSchemaCommand = defineCommand("schema", "print the JSON Schema of a Compose file, for editors")
  .examples("agent compose schema > compose.schema.json")
  .runs("non-destructive", async (io) => io.out(formatData(composeFileSchema(), "json")));
