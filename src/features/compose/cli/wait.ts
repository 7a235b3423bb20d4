/** The flags with which `up` and `start` wait for healthy services. */
import { withOptionalTimeout } from "#cli/connection/index.ts";
import { defineFlags, type OptionsOf, parseWholeNumber, UsageError } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import type { ProjectHandle } from "../api/index.ts";

export const waitFlags = defineFlags()
  .option("--wait", "return once the services are healthy")
  .option("--wait-timeout <seconds>", "maximum time to wait");

type Options = OptionsOf<typeof waitFlags>;

/** Returns undefined if there is no limit. */
export const waitTimeoutMsOf = ({ waitTimeout = "0" }: Options): number | undefined =>
  1000 * parseWholeNumber("--wait-timeout", waitTimeout) || undefined;

export async function withinWaitTimeout(
  handle: ProjectHandle,
  options: Options,
  work: (handle: ProjectHandle) => Promise<void>,
): Promise<void> {
  const signal = withOptionalTimeout(handle.signal, waitTimeoutMsOf(options));
  await work({ ...handle, signal }).catch((error: unknown) => {
    if (!signal.aborted || handle.signal.aborted) throw error;
    throw new UsageError(
      `the services are not ready after ${options.waitTimeout} s; "${formatUserCommand("agent compose ps")}" shows their state`,
    );
  });
}
