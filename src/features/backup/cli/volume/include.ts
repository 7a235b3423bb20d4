import { defineCommand } from "#cli/index.ts";
import { setBackupRule } from "./rules.ts";

export const volumeIncludeCommand = defineCommand(
  "include <volume>",
  "include a PVC or a host path in backups",
  "Include a volume in backups. Specify a PersistentVolumeClaim, [NODE:]/PATH, '*:/PATH' for all nodes, or " +
    "nfs://SERVER/PATH.",
)
  .option("--allow-empty", "do not warn when the volume becomes empty, as a spool or a cache does")
  .option("--ignore-size", "save a host path even if it seems too large for the target")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent volume include shop/uploads", "agent volume include m1:/srv/media")
  .runs("non-destructive", (io, argument, options) => setBackupRule(io, "Include", argument, options));
