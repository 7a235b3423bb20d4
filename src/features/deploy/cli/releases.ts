/** `agent deploy --history` and `--rollback`. */
import { type ConnectionOptions, openSession, type Session } from "#cli/connection/index.ts";
import { type Consent, type Io, type Plan, withProgress } from "#cli/index.ts";
import { formatData, isDataFormat, oneLine } from "#cli/output/index.ts";
import { listReleases, type ManagedApplication } from "#features/releases/api/index.ts";
import { describeReleaseTarget, formatReleaseHistory, planRollbackCommand } from "#features/releases/cli/index.ts";
import { type DeployHandle, deployApplicationOf } from "../api/index.ts";

export const deployHandleOf = (io: Io, { client, namespace }: Session, name: string): DeployHandle => ({
  client,
  namespace,
  name,
  clock: io.clock,
  signal: io.signal,
  report: (subject, text) => io.out(`${oneLine(subject)} ${oneLine(text)}\n`),
  warn: (text) => io.error(`Warning: ${oneLine(text)}\n`),
});

interface Options extends ConnectionOptions {
  readonly output?: string;
}

export async function showDeployHistory(io: Io, name: string, options: Options): Promise<number> {
  const handle = deployHandleOf(io, await openSession(io, options), name);
  const history = await listReleases(deployApplicationOf(handle));
  if (isDataFormat(options.output)) io.out(formatData(history, options.output));
  else if (history.length > 0) io.out(formatReleaseHistory(history));
  else io.error(`${name} has no releases in the namespace ${handle.namespace}.\n`);
  return 0;
}

interface RollbackOptions extends ConnectionOptions, Consent {
  readonly rollback?: string | true;
  readonly keepEnv?: boolean;
  readonly timeoutMs: number;
}

export async function planApplicationRollback(io: Io, name: string, options: RollbackOptions): Promise<Plan> {
  const session = await openSession(io, options);
  const applicationOf = (own: Io): ManagedApplication => deployApplicationOf(deployHandleOf(own, session, name));
  return planRollbackCommand(io, {
    ...options,
    application: applicationOf(io),
    subject: describeReleaseTarget(name, session),
    release: options.rollback === true ? undefined : options.rollback,
    perform: (work) => withProgress(io, `rolling back ${name}`, ({ error }) => work(applicationOf({ ...io, error }))),
  });
}
