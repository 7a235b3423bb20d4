import { expect, test } from "bun:test";
import type { Attributes } from "../authz/attributes.ts";
import { syncAuthorizer, withAuthorizerDecisions } from "./awaited-decisions.ts";

const user = { username: "jane", groups: [] };
const on = (path: string): Attributes => ({ type: "path", verb: "get", path });

test("an evaluation restarts after each asynchronous authorization decision, and requests each decision once", async () => {
  const asked: string[] = [];
  const decide = syncAuthorizer(async (_user, attributes) => {
    const { path } = attributes as { readonly path: string };
    asked.push(path);
    return { allowed: path === "/a", reason: "" };
  });
  const allowed = await withAuthorizerDecisions(() => ["/a", "/b", "/a"].map((path) => decide(user, on(path)).allowed));
  expect(allowed).toEqual([true, false, true]);
  expect(asked).toEqual(["/a", "/b"]);
});

test("an evaluation that needs too many authorization decisions fails", async () => {
  const decide = syncAuthorizer(async () => ({ allowed: true, reason: "" }));
  const endless = () => {
    for (let path = 0; ; path++) decide(user, on(`/${path}`));
  };
  await expect(withAuthorizerDecisions(endless)).rejects.toThrow("exceeds the limit on authorization webhook calls");
});
