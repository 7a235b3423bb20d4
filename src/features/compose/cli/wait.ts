/** The flags with which `up` and `start` wait for healthy services. */
import { withOptionalTimeout } from "#cli/connection/index.ts";
import { defineFlags, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { formatUserCommand } from "#cli/output/index.ts";
import type { ProjectHandle } from "../api/index.ts";

export const waitTimeoutFlag = defineFlags().option("--wait-timeout <seconds>", "maximum time to wait");

export const waitFlags = defineFlags().option("--wait", "return once the services are healthy").with(waitTimeoutFlag);

type Options = OptionsOf<typeof waitTimeoutFlag>;

/** Returns undefined if there is no limit. */
export const waitTimeoutMsOf = ({ waitTimeout = "0" }: Options): number | undefined =>
  1000 * parseIntegerFlag("--wait-timeout", waitTimeout) || undefined;

export async function withinWaitTimeout<T>(
  handle: ProjectHandle,
  options: Options,
  work: (handle: ProjectHandle) => Promise<T>,
): Promise<T> {
  const signal = withOptionalTimeout(handle.signal, waitTimeoutMsOf(options));
  return work({ ...handle, signal }).catch((error: unknown) => {
    if (!signal.aborted || handle.signal.aborted) throw error;
    throw new UsageError(
      `the services are not ready after ${options.waitTimeout} s; "${formatUserCommand("agent compose ps")}" shows their state`,
    );
  });
}
