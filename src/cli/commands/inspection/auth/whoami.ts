import { reviewCurrentUser } from "#api/client/index.ts";
import { openSession } from "#cli/connection/session.ts";
import { formatData } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const whoAmICommand = defineCommand("whoami", "show your user name and groups")
  .outputs("json", "yaml")
  .kubectlConnected()
  .examples("agent auth whoami")
  .runs("non-destructive", async (io, options) => {
    const review = await reviewCurrentUser((await openSession(io, options)).client);
    if (options.output) return io.out(formatData(review, options.output));
    const { username = "", uid, groups = [], extra = {} } = review.status?.userInfo ?? {};
    const rows = [
      ["Username", username],
      ...(uid ? [["UID", uid]] : []),
      ["Groups", `[${groups.join(" ")}]`],
      ...Object.keys(extra)
        .toSorted()
        .map((key) => [`Extra: ${key}`, `[${extra[key]!.join(" ")}]`]),
    ];
    io.out(formatTable(["ATTRIBUTE", "VALUE"], rows));
  });
