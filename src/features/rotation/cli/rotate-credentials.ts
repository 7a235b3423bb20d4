import { callAdminSocket, dataPaths } from "#app/index.ts";
import { findDataDirectory, openSession } from "#cli/connection/index.ts";
import {
  dataDirFlag,
  defineCommand,
  type Io,
  isConfirmed,
  type OptionsOf,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { formatData, isDataFormat } from "#cli/output/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { awaitClusterKeys, checkNodesForRotation, startRotation } from "./cluster-keys.ts";
import type { RotationContext } from "./context.ts";
import {
  collectRotationReport,
  describeRotationPlan,
  formatRotationReport,
  type RotationReport,
  type ServerSettings,
} from "./report.ts";
import { replaceStoredSecrets } from "./stored-secrets.ts";

const syntax = defineCommand(
  "rotate-credentials",
  "replace all of the cluster's keys after a theft",
  "Replace or revoke every secret of kubun that a stolen disk, snapshot or backup contains, and list those that only " +
    "you can replace. Run it on a server. Applications keep serving, but all kubeconfigs outside the nodes stop " +
    "working. It takes a few minutes. If it is interrupted, run it again on any server.",
)
  .with(dataDirFlag)
  .repeatable("--without <node>", "remove this stolen or unreachable node; it can join again with a new token")
  .option("--dismiss", "replace nothing, and stop `agent status` from advising this command")
  .option("-y, --yes", "do not ask for confirmation, and approve the nodes' new keys unseen")
  .outputs("table", "json", "yaml")
  .examples("sudo agent rotate-credentials", "sudo agent rotate-credentials --without m3");

type Options = OptionsOf<typeof syntax>;

export const rotateCredentialsCommand = syntax.runs(rotateCredentials);

const resume = 'This command has not finished. Unless another one is doing so, run "agent rotate-credentials" again.';

/** Returns the exit code. */
async function rotateCredentials(io: Io, options: Options): Promise<number> {
  const dataDirectory = findDataDirectory(options);
  const agent = { dataDirectory, signal: io.signal };
  const connect = async () => (await openSession(io, { kubeconfig: dataPaths(dataDirectory).kubeconfig })).client;
  const context: RotationContext = { io, agent, connect };
  const running = await withProgress(io, "checking the cluster", () => callAdminSocket(agent, "rotationProgress"));
  if (options.dismiss) {
    if (running) throw new UsageError("cannot dismiss a rotation that has begun; to continue it, omit --dismiss");
    return dismissAdvice(context, options);
  }

  const survey = await callAdminSocket(agent, "surveyForRotation");
  const removals = checkNodesForRotation(io, survey.nodes, {
    without: options.without ?? [],
    isResuming: running !== undefined,
  });
  const approved = running?.phase === "nodeKeys" ? undefined : running;
  io.error(
    approved
      ? `Continuing the rotation that began at ${new Date(approved.startedMs).toISOString()}. A later theft needs another run.\n`
      : describeRotationPlan(survey),
  );
  const removal = removals.length === 0 ? "" : `This removes ${removals.join(", ")} from the cluster. `;
  const mustAsk = !options.yes && (!approved || removals.length > 0);
  if (mustAsk && !(await isConfirmed(io, `${removal}Continue?`))) return 1;
  for (const name of removals)
    await withProgress(io, `removing ${name}`, () => callAdminSocket(agent, "removeMember", { name }));
  // Its node keys may have been stolen since.
  if (running && !approved) await callAdminSocket(agent, "cancelRotation", { id: running.id });

  try {
    for (let id = approved?.id; ; id = undefined) {
      id ??= await startRotation(context, options);
      if (id === undefined) return 1;
      const report = await completeRotation(context, id, survey);
      // Printed first, because a run that is interrupted before its end shows the new password again.
      if (report)
        io.out(isDataFormat(options.output) ? formatData(report, options.output) : formatRotationReport(report));
      await callAdminSocket(agent, "finishRotation", { id });
      if (report) return 0;
      io.error("A removed server or a restored snapshot has the new keys too, so they are replaced once more.\n");
    }
  } catch (error) {
    // After Ctrl-C, no error is printed.
    if (io.signal.aborted) io.error(`${resume}\n`);
    throw new UsageError(`${errorMessage(error)}\n${resume}`);
  }
}

/** Returns undefined if the keys of this rotation have left the cluster too. */
async function completeRotation(
  context: RotationContext,
  id: string,
  settings: ServerSettings,
): Promise<RotationReport | undefined> {
  const progress = await awaitClusterKeys(context, id);
  // Replaced in any case, because another round may never be approved.
  const stored = await replaceStoredSecrets(context, progress);
  const report = await collectRotationReport(await context.connect(), {
    ...settings,
    ...stored,
    stalePods: progress.stalePods,
  });
  return (await awaitClusterKeys(context, id)).isExposed ? undefined : report;
}

async function dismissAdvice({ io, agent }: RotationContext, { output, without }: Options): Promise<number> {
  if (without?.length) throw new UsageError("--dismiss removes no node; omit --without");
  const dismissed = await callAdminSocket(agent, "dismissRotationAdvice");
  const text = dismissed
    ? "The advice was dismissed. No credential was replaced.\n"
    : "There is no advice to dismiss.\n";
  io.out(isDataFormat(output) ? formatData({ dismissed }, output) : text);
  return 0;
}
