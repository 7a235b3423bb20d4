/** `agent deploy --history` and `--rollback`. */
import { type ConnectionOptions, openSession, type Session } from "#cli/connection/index.ts";
import { type Consent, type Io, parseIntegerFlag, type Plan, withProgress } from "#cli/index.ts";
import { formatData, isDataFormat, oneLine } from "#cli/output/index.ts";
import { planRollback, readReleaseHistory } from "#features/releases/api/index.ts";
import {
  commandPlanOf,
  describeReleaseTarget,
  formatReleaseHistory,
  lockSession,
} from "#features/releases/cli/index.ts";
import { type DeployHandle, deployApplicationOf } from "../api/index.ts";

export const deployHandleOf = (io: Io, { client, namespace }: Session, name: string): DeployHandle => ({
  client,
  namespace,
  name,
  clock: io.clock,
  signal: io.signal,
  warn: (text) => io.error(`Warning: ${oneLine(text)}\n`),
});

interface Options extends ConnectionOptions {
  readonly output?: string;
}

export async function showDeployHistory(io: Io, name: string, options: Options): Promise<number> {
  const handle = deployHandleOf(io, await openSession(io, options), name);
  const history = await readReleaseHistory(deployApplicationOf(handle));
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
  const { rollback, timeoutMs, keepEnv: keepsVariables } = options;
  const number = typeof rollback === "string" ? parseIntegerFlag("--rollback", rollback) : undefined;
  const session = await openSession(io, options);
  const handle = deployHandleOf(io, session, name);
  const plan = await planRollback(deployApplicationOf(handle), { number, keepsVariables });
  return commandPlanOf(io, plan, describeReleaseTarget(name, session), async () => {
    await using locked = await lockSession(io, options, session, deployApplicationOf(handle));
    return await withProgress(io, `rolling back ${name}`, async ({ error }) => {
      const application = deployApplicationOf(deployHandleOf({ ...io, error }, locked, name), timeoutMs);
      const current = await planRollback(application, { number: plan.target.number, keepsVariables });
      return current.apply(options.yes ? "all" : plan.risks);
    });
  });
}
