/** Client for the store membership API. */
import { type ConnectionOptions, requestJson } from "#cli/connection/session.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";

export const membersPath = "/kubun/v1/members";

export const memberPath = (name: string): string => `${membersPath}/${encodeURIComponent(name)}`;

/** The server responds when the change is committed. */
export async function changeMemberRole(
  io: Io,
  name: string,
  requestedRole: "voter" | "learner",
  options: ConnectionOptions,
): Promise<void> {
  const members = await withProgress(io, `making ${name} a ${requestedRole}`, () =>
    requestJson<readonly MemberInfo[]>(io, options, "PATCH", memberPath(name), { requestedRole }),
  );
  const voters = members.filter(({ role }) => role === "leader" || role === "voter").map((each) => each.name);
  const outcome = requestedRole === "voter" ? `${name} votes` : `${name} no longer votes, but keeps its replica`;
  io.out(`${outcome}. ${voters.length === 1 ? "The only voter is" : "The voters are"} ${voters.join(", ")}.\n`);
}
