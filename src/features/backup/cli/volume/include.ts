import { defineCommand } from "#cli/index.ts";
import { decideBackup } from "./rules.ts";

export const volumeIncludeCommand = defineCommand(
  "include <volume>",
  "include a PVC or a host path in backups",
  "Include a volume in backups. Specify a PersistentVolumeClaim, [NODE:]/PATH, '*:/PATH' for all nodes, or " +
    "nfs://SERVER/PATH.",
)
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent volume include shop/uploads", "agent volume include m1:/srv/media")
  .runs((io, argument, options) => decideBackup(io, "Include", argument, options));
