/** Client for the join token API. */
import { type ConnectionOptions, requestJson } from "#cli/connection/session.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { TokenInfo } from "#cluster/api/index.ts";

export const tokensPath = "/kubun/v1/tokens";

/** Creates a token and prints it. */
export async function issueToken(
  io: Io,
  options: ConnectionOptions & { readonly output?: string },
  settings: Record<string, unknown>,
): Promise<void> {
  const created = await requestJson<TokenInfo & { readonly token: string }>(io, options, "POST", tokensPath, settings);
  if (isDataFormat(options.output)) return io.out(formatData(created, options.output));
  io.out(`${created.token}\n`);
  const until = created.expires === "" ? "does not expire" : `expires ${created.expires}`;
  const { maxUses, role } = created;
  const forWhom = maxUses === 0 ? `any number of ${role}s` : maxUses === 1 ? `one ${role}` : `${maxUses} ${role}s`;
  io.error(
    `For ${forWhom}; it ${until}. Save it in a file on the new node, and run there: agent join <this node's address> --token-file <file>\n`,
  );
}

export const joinTokenIdOf = (token: string): string => token.split(".")[2] ?? token;
