import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { takeProjectSnapshot } from "../api/index.ts";
import { execOutputOf, runningPodsOf } from "./containers.ts";
import { projectFlags } from "./flags.ts";
import { containerNameOf } from "./follow-logs.ts";
import { formatListing, listingFlags } from "./listing.ts";
import { connectToProject, projectNameOf } from "./project.ts";

const syntax = defineCommand(
  "top [service...]",
  "list the processes in the containers",
  "List the processes in the running containers. Their images must have sh and tr.",
)
  .inherits(projectFlags)
  .connected()
  .with(listingFlags)
  .examples("agent compose top db");

type Options = OptionsOf<typeof syntax>;

export const composeTopCommand = syntax.runs("non-destructive", composeTop);

/** Prints `UID PID PPID COMMAND` for each process except itself. Most images have no `ps`. */
const script = `for directory in /proc/[0-9]*; do
  [ "$directory" = "/proc/$$" ] && continue
  { while read -r key value rest; do
      case $key in Uid:) uid=$value ;; PPid:) parent=$value ;; esac
    done < "$directory/status"; } 2> /dev/null || continue
  printf '%s %s %s ' "$uid" "\${directory#/proc/}" "$parent"
  tr '\\0\\n' '  ' < "$directory/cmdline"
  echo
done`;

async function composeTop(io: Io, args: readonly string[], options: Options): Promise<number> {
  const { session, handle } = await connectToProject(io, options, projectNameOf(options, args));
  const snapshot = await takeProjectSnapshot(handle);
  const rows = [];
  let exitCode = 0;
  for (const pod of runningPodsOf(snapshot, args)) {
    const text = await execOutputOf(io, session, pod, ["sh", "-c", script]).catch((error: unknown) => {
      if (!(error instanceof UsageError)) throw error;
      handle.warn(`cannot list the processes of ${error.message}`);
      exitCode = 1;
      return "";
    });
    const Container = `${handle.project}-${containerNameOf(snapshot, pod)}`;
    const processes = Array.from(text.matchAll(/^(\d+) (\d+) (\d+) (.*?) *$/gm), ([, uid, pid, parent, Command]) => ({
      Container,
      UID: Number(uid),
      PID: Number(pid),
      PPID: Number(parent),
      Command,
    }));
    rows.push(...processes.sort((a, b) => a.PID - b.PID));
  }
  io.out(
    formatListing(rows, { CONTAINER: "Container", UID: "UID", PID: "PID", PPID: "PPID", CMD: "Command" }, options),
  );
  return exitCode;
}
