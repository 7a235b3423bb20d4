import { type AdminTarget, callAdminSocket, dataPaths } from "#app/index.ts";
import { findDataDirectory, openSession } from "#cli/connection/index.ts";
import {
  type Consent,
  dataDirFlag,
  defineCommand,
  type Io,
  type OptionsOf,
  type Plan,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { checkNodesForRotation } from "./cluster-keys.ts";
import { describeRotationPlan } from "./report.ts";
import { rotate } from "./rotate.ts";

const syntax = defineCommand(
  "rotate-credentials",
  "replace all keys after a theft",
  "Replace or revoke every secret of kubun that a stolen disk, snapshot or backup contains, and list those that only " +
    "you can replace. Run it on a server. Applications keep serving, but all kubeconfigs outside the nodes stop " +
    "working. It takes a few minutes. If it is interrupted, run it again on any server. " +
    "--yes also approves the nodes' new keys unseen.",
)
  .with(dataDirFlag)
  .repeatable("--without <node>", "remove this stolen or unreachable node; it can join again with a new token")
  .option("--dismiss", "replace nothing, and stop `agent status` from advising this command")
  .examples("sudo agent rotate-credentials", "sudo agent rotate-credentials --without m3");

type Options = OptionsOf<typeof syntax>;

export const rotateCredentialsCommand = syntax.plans(planRotation);

const resume = 'This command has not finished. Unless another one is doing so, run "agent rotate-credentials" again.';

async function planRotation(io: Io, options: Options & Consent): Promise<Plan> {
  const { dismiss, without, yes } = options;
  const dataDirectory = findDataDirectory(options);
  const agent = { dataDirectory, signal: io.signal };
  const connect = async () => (await openSession(io, { kubeconfig: dataPaths(dataDirectory).kubeconfig })).client;
  const running = await withProgress(io, "checking the cluster", () => callAdminSocket(agent, "rotationProgress"));
  if (dismiss) {
    if (running) throw new UsageError("cannot dismiss a rotation that has begun; to continue it, omit --dismiss");
    if (without.length > 0) throw new UsageError("--dismiss removes no node; omit --without");
    return planDismissal(agent);
  }

  const survey = await callAdminSocket(agent, "surveyForRotation");
  const removals = checkNodesForRotation(io, survey.nodes, { without, isResuming: running !== undefined });
  const approved = running?.phase === "nodeKeys" ? undefined : running;
  return {
    interaction: approved && removals.length === 0 ? "announce" : "confirm",
    describe: () => describeRotationPlan(survey, removals, approved?.startedMs),
    async apply(print) {
      for (const name of removals)
        await withProgress(io, `removing ${name}`, () => callAdminSocket(agent, "removeMember", { name }));
      // Its node keys may have been stolen since.
      if (running && !approved) await callAdminSocket(agent, "cancelRotation", { id: running.id });

      return rotate({ io, agent, connect, yes }, survey, print, approved?.id).catch((error: unknown) => {
        // After Ctrl-C, no error is printed.
        if (io.signal.aborted) io.error(`${resume}\n`);
        throw new UsageError(`${errorMessage(error)}\n${resume}`);
      });
    },
  };
}

function planDismissal(agent: AdminTarget): Plan {
  return {
    interaction: "quiet",
    describe: () => ({ text: "This dismisses the advice to rotate, and replaces no credential.\n", data: {} }),
    async apply(print) {
      const dismissed = await callAdminSocket(agent, "dismissRotationAdvice");
      const text = dismissed
        ? "The advice was dismissed. No credential was replaced.\n"
        : "There is no advice to dismiss.\n";
      print({ text, data: { dismissed } });
    },
  };
}
