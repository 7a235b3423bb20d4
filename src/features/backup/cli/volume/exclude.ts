import { defineCommand } from "#cli/index.ts";
import { setBackupRule } from "./rules.ts";

export const volumeExcludeCommand = defineCommand(
  "exclude <volume>",
  "exclude a PVC or a host path from backups",
  "Exclude a volume from backups. Specify a PersistentVolumeClaim, [NODE:]/PATH, '*:/PATH' for all nodes, " +
    "or nfs://SERVER/PATH.",
)
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent volume exclude shop/uploads", "agent volume exclude m1:/srv/media")
  .runs("non-destructive", (io, argument, options) => setBackupRule(io, "Exclude", argument, options));
