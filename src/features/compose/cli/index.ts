/** `agent compose`. Every `agent` invocation loads this file, so imports are lazy. */
import { type CommandEntry, defineCommand } from "#cli/index.ts";
import { projectFlags } from "./flags.ts";
import { unsupportedCommands } from "./unsupported.ts";

export const composeCommands: readonly CommandEntry[] = [
  defineCommand(
    "compose",
    "run the services in a Compose file",
    "Run the services in a Compose file, as docker compose does. Each project runs in its own namespace.",
  )
    .with(projectFlags)
    .subcommands([
      { name: "up", load: async () => (await import("./up.ts")).composeUpCommand },
      { name: "down", load: async () => (await import("./down.ts")).composeDownCommand },
      { name: "history", load: async () => (await import("./history.ts")).composeHistoryCommand },
      { name: "rollback", load: async () => (await import("./rollback.ts")).composeRollbackCommand },
      defineCommand("env", "store the project's variables in the cluster").subcommands([
        { name: "set", load: async () => (await import("./env.ts")).composeEnvSetCommand },
        { name: "unset", load: async () => (await import("./env.ts")).composeEnvUnsetCommand },
        { name: "list", load: async () => (await import("./env.ts")).composeEnvListCommand },
      ]),
      { name: "start", load: async () => (await import("./start.ts")).composeStartCommand },
      { name: "stop", load: async () => (await import("./stop.ts")).composeStopCommand },
      { name: "restart", load: async () => (await import("./restart.ts")).composeRestartCommand },
      { name: "kill", load: async () => (await import("./kill.ts")).composeKillCommand },
      { name: "rm", load: async () => (await import("./rm.ts")).composeRmCommand },
      { name: "scale", load: async () => (await import("./scale.ts")).composeScaleCommand },
      { name: "pull", load: async () => (await import("./pull.ts")).composePullCommand },
      { name: "build", load: async () => (await import("./build.ts")).composeBuildCommand },
      { name: "ls", load: async () => (await import("./ls.ts")).composeLsCommand },
      { name: "ps", load: async () => (await import("./ps.ts")).composePsCommand },
      { name: "top", load: async () => (await import("./top.ts")).composeTopCommand },
      { name: "port", load: async () => (await import("./port.ts")).composePortCommand },
      { name: "images", load: async () => (await import("./images.ts")).composeImagesCommand },
      { name: "logs", load: async () => (await import("./logs.ts")).composeLogsCommand },
      { name: "exec", load: async () => (await import("./exec.ts")).composeExecCommand },
      { name: "run", load: async () => (await import("./run.ts")).composeRunCommand },
      { name: "cp", load: async () => (await import("./cp.ts")).composeCpCommand },
      { name: "config", load: async () => (await import("./config.ts")).composeConfigCommand },
      { name: "convert", load: async () => (await import("./convert.ts")).composeConvertCommand },
      { name: "schema", load: async () => (await import("./schema.ts")).composeSchemaCommand },
      ...unsupportedCommands,
    ]),
];
