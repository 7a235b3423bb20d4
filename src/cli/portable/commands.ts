/** The commands that need only an `Io`. Static imports keep them in one chunk, which compresses better than many. */
import { annotateCommand } from "../commands/changes/annotate.ts";
import { cordonCommand } from "../commands/changes/cordon.ts";
import { drainCommand } from "../commands/changes/drain.ts";
import { labelCommand } from "../commands/changes/label.ts";
import { patchCommand } from "../commands/changes/patch.ts";
import { setCommand } from "../commands/changes/set/index.ts";
import { taintCommand } from "../commands/changes/taint.ts";
import { uncordonCommand } from "../commands/changes/uncordon.ts";
import { apiResourcesCommand } from "../commands/inspection/api-resources.ts";
import { apiVersionsCommand } from "../commands/inspection/api-versions.ts";
import { attachCommand } from "../commands/inspection/attach.ts";
import { authCommand } from "../commands/inspection/auth/index.ts";
import { clusterInfoCommand } from "../commands/inspection/cluster-info.ts";
import { eventsCommand } from "../commands/inspection/events.ts";
import { execCommand } from "../commands/inspection/exec.ts";
import { explainCommand } from "../commands/inspection/explain.ts";
import { logsCommand } from "../commands/inspection/logs.ts";
import { topCommand } from "../commands/inspection/top.ts";
import { applyCommand } from "../commands/objects/apply.ts";
import { autoscaleCommand } from "../commands/objects/autoscale.ts";
import { createCommand } from "../commands/objects/create/index.ts";
import { deleteCommand } from "../commands/objects/delete.ts";
import { describeCommand } from "../commands/objects/describe.ts";
import { exposeCommand } from "../commands/objects/expose.ts";
import { getCommand } from "../commands/objects/get.ts";
import { replaceCommand } from "../commands/objects/replace.ts";
import { rolloutCommand } from "../commands/objects/rollout/index.ts";
import { runCommand } from "../commands/objects/run.ts";
import { scaleCommand } from "../commands/objects/scale.ts";
import { waitCommand } from "../commands/objects/wait.ts";
import type { CommandGroup } from "../program/load.ts";

export const portableCommands: readonly CommandGroup[] = [
  {
    heading: "Objects:",
    commands: [
      applyCommand,
      createCommand,
      runCommand(),
      exposeCommand,
      getCommand,
      describeCommand,
      deleteCommand,
      scaleCommand,
      autoscaleCommand,
      rolloutCommand,
      waitCommand,
    ],
  },
  {
    heading: "Editing:",
    commands: [
      replaceCommand,
      patchCommand,
      setCommand,
      labelCommand,
      annotateCommand,
      taintCommand,
      cordonCommand,
      uncordonCommand,
      drainCommand,
    ],
  },
  {
    heading: "Troubleshooting:",
    commands: [
      logsCommand,
      execCommand,
      attachCommand,
      eventsCommand,
      topCommand,
      explainCommand,
      apiResourcesCommand,
      apiVersionsCommand,
      clusterInfoCommand,
      authCommand,
    ],
  },
];
