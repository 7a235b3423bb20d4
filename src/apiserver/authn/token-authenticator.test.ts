import { expect, test } from "bun:test";
import { foreignGroups, TokenError, withAuthenticated } from "./token-authenticator.ts";

test("an external user loses kubun's groups, and is in system:authenticated once", () => {
  expect(foreignGroups(["dev", "kubun:servers", "oidc:kubun:a"])).toEqual([
    "dev",
    "oidc:kubun:a",
    "system:authenticated",
  ]);
  expect(foreignGroups(["system:authenticated"])).toEqual(["system:authenticated"]);
});

test("by default, a rejected token may be passed to other authenticators", () => {
  expect(new TokenError("expired")).toMatchObject({ name: "TokenError", message: "expired", of: "other" });
});

test("a user in system:unauthenticated is not added to system:authenticated", () => {
  expect(withAuthenticated(["system:unauthenticated"])).toEqual(["system:unauthenticated"]);
});
