/** Rejects the commands and flags of Docker Compose that kubun lacks, and says what to do instead. */
import { type CommandEntry, defineCommand, defineFlags, UsageError } from "#cli/index.ts";

const commands: Readonly<Record<string, string>> = {
  watch: 'run "agent compose up -d --build" after a change, or bind-mount the source directory',
  pause: 'use "agent compose stop"',
  unpause: 'use "agent compose start"',
  events: 'use "agent get events --watch -n PROJECT"',
  create: 'use "agent compose up -d", or "agent compose convert" to see the objects',
  attach: 'use "agent compose logs -f" or "agent compose exec"',
  wait: 'use "agent compose up --exit-code-from SERVICE"',
  stats: 'use "agent top pods -n PROJECT"',
  volumes: 'use "agent get pvc -n PROJECT"',
  version: 'use "agent version"',
  push: 'push the image with your builder; "agent compose build" already sends it to the cluster',
  commit: 'copy files out with "agent compose cp", and build an image from them',
  export: 'copy files out with "agent compose cp"',
  publish: 'use "docker compose publish"',
  bridge: 'use "agent compose convert"',
};

export const unsupportedCommands: readonly CommandEntry[] = Object.entries(commands).map(([name, remedy]) => ({
  name,
  isHidden: true,
  load: async () =>
    defineCommand(name, "not supported")
      .configure((command) => command.allowUnknownOption().allowExcessArguments().helpOption(false))
      .runs("non-destructive", () => {
        throw new UsageError(`kubun does not support "compose ${name}"; ${remedy}`);
      }),
}));

/**
 * Returns hidden flags that fail when they are given.
 *
 * @param remedies keyed by one or more flag declarations, separated by `|`
 */
export const unsupportedFlags = (remedies: Readonly<Record<string, string>>) =>
  defineFlags().configure((command) => {
    for (const [flags, remedy] of Object.entries(remedies)) {
      for (const option of flags.split(" | ").map((flag) => command.createOption(flag).hideHelp())) {
        command.addOption(option).on(`option:${option.name()}`, () => {
          throw new UsageError(`"${command.path()}" does not support ${option.long}; ${remedy}`);
        });
      }
    }
  });
