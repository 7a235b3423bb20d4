/** Flags shared by the `agent compose` commands. They match `docker compose`. */
import { defineFlags, type OptionsOf, parseIntegerFlag } from "#cli/index.ts";
import { unsupportedFlags } from "./unsupported.ts";

/** Project flags, which come before the subcommand. */
export const projectFlags = defineFlags()
  .repeatable("-f, --file <file>", "Compose file, or - for standard input; repeatable (default: compose.yaml)")
  .option("-p, --project-name <name>", "project name (default: the directory name)")
  .option("--project-directory <dir>", "base directory for relative paths (default: the first file's directory)")
  .repeatable("--env-file <file>", "variables for the Compose files; repeatable (default: .env)")
  .repeatable("--profile <name>", "enable the services of a profile; repeatable")
  .choice("--progress <mode>", "quiet: do not print the steps", ["auto", "tty", "plain", "quiet"])
  .with(
    unsupportedFlags({
      "--ansi <when>": "set NO_COLOR=1 to turn colors off",
      "--dry-run": 'put it after "up", "rollback", "env set" or "env unset"',
      "--all-resources | --compatibility | --parallel <number>": "omit it",
    }),
  )
  .connected();

export const timeoutFlag = defineFlags().option(
  "-t, --timeout <seconds>",
  "time for a container to stop before it is killed (default: its stop_grace_period)",
);

export const timeoutSecondsOf = ({ timeout }: OptionsOf<typeof timeoutFlag>): number | undefined =>
  timeout === undefined ? undefined : parseIntegerFlag("--timeout", timeout);

export const riskFlag = defineFlags().option(
  "-y, --yes",
  "do not ask before sharing, detaching or replacing data, or opening a route",
);

export const indexFlag = defineFlags().option(
  "--index <number>",
  "index of the container if there are several replicas (default: 1)",
);

/** Flags for `exec` and `run`. Arguments after the service name belong to the container command. */
export const processFlags = defineFlags()
  .configure((command) => command.passThroughOptions())
  .repeatable("-e, --env <name=value>", "environment variable; repeatable")
  .option("-w, --workdir <dir>", "working directory")
  .option("-u, --user <user>", "user, or USER:GROUP")
  .option("-T, --no-tty", "do not allocate a TTY (default: allocate one if stdin is a terminal)")
  .option("-t, --tty", "allocate a TTY if stdin is a terminal (default)")
  .option("-i, --interactive", "keep stdin open (default)");
