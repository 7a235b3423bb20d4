/** `agent logs`: kubectl's command, extended with the log history. */
import { logFlags, printPodLogs } from "#cli/commands/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { historyFlags, printLogHistory } from "./log-history.ts";

const syntax = defineCommand("logs [pod] [container]", "print the logs of containers")
  .with(logFlags)
  .with(historyFlags)
  .kubectlConnected()
  .examples(
    "agent logs web-1",
    "agent logs -f deploy/web --tail 20",
    "agent logs -l app=web --prefix -f",
    "agent logs deploy/web --history --since 02:50 --until 03:10",
    "agent logs --history --since 2d --grep '(?i)error|panic'",
  );

export const logsCommand = syntax.runs("non-destructive", logs);

function logs(io: Io, target: string | undefined, container: string | undefined, options: OptionsOf<typeof syntax>) {
  if (options.history)
    return printLogHistory(io, target, {
      ...options,
      container: options.container ?? container,
      since: options.since ?? options.sinceTime,
    });
  const misplaced = (["until", "grep", "output"] as const).find((name) => options[name] !== undefined);
  if (misplaced) throw new UsageError(`--${misplaced} works only with --history`);
  return printPodLogs(io, target, container, options);
}
