import type { NodeConfig } from "#app/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { hideArgument } from "#lib/linux/io.ts";
import { UsageError } from "../../errors.ts";

/** Returns the join token from `--token`, `--token-file` or `$KUBUN_TOKEN`, in this order. */
export function readJoinToken({ token, tokenFile }: NodeConfig): string | undefined {
  if (token !== undefined) {
    // Hide the token from the process list. Other users could see it there until this point, so `--token-file` is
    // safer.
    hideArgument(token);
    return token;
  }
  if (tokenFile === undefined) return process.env["KUBUN_TOKEN"];
  try {
    return readUserText(tokenFile === "-" ? 0 : tokenFile).trim();
  } catch (error) {
    throw new UsageError(`--token-file cannot be read: ${(error as Error).message}`);
  }
}
