/** Client for the join token API. */
import { type ConnectionOptions, requestJson } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { PrintReport } from "#cli/program/plan.ts";
import type { Io } from "#cli/terminal/io.ts";
import type { TokenInfo } from "#cluster/api/index.ts";

export const tokensPath = "/kubun/v1/tokens";

/** Creates a token and prints it. */
export async function issueToken(
  io: Io,
  options: ConnectionOptions,
  settings: Record<string, unknown>,
  print: PrintReport,
): Promise<void> {
  const created = await requestJson<TokenInfo & { readonly token: string }>(io, options, "POST", tokensPath, settings);
  print({ text: `${created.token}\n`, data: created });
  const until = created.expires === "" ? "does not expire" : `expires ${created.expires}`;
  const { maxUses, role } = created;
  const forWhom = maxUses === 0 ? `any number of ${role}s` : maxUses === 1 ? `one ${role}` : `${maxUses} ${role}s`;
  io.error(
    `For ${forWhom}; it ${until}. Save it in a file on the new node, and run there: agent join <this node's address> --token-file <file>\n`,
  );
}

/** Throws UsageError if there is no such token. */
export async function findToken(io: Io, options: ConnectionOptions, id: string): Promise<TokenInfo> {
  const all = await requestJson<readonly TokenInfo[]>(io, options, "GET", tokensPath);
  const token = all.find((each) => each.id === id);
  if (token === undefined) throw new UsageError(`there is no token ${JSON.stringify(id)}; see "agent token list"`);
  return token;
}

export const joinTokenIdOf = (token: string): string => token.split(".")[2] ?? token;
