import { expect, test } from "bun:test";
import { sanitizeExternalGroups, TokenError, withAuthenticatedGroup } from "./token-authenticator.ts";

test("kubun's reserved groups are stripped from an external user, and system:authenticated is added once", () => {
  expect(sanitizeExternalGroups(["dev", "kubun:servers", "oidc:kubun:a"])).toEqual([
    "dev",
    "oidc:kubun:a",
    "system:authenticated",
  ]);
  expect(sanitizeExternalGroups(["system:authenticated"])).toEqual(["system:authenticated"]);
});

test("by default, a rejected token may be passed to other authenticators", () => {
  expect(new TokenError("expired")).toMatchObject({ name: "TokenError", message: "expired", of: "other" });
});

test("a user in system:unauthenticated is not added to system:authenticated", () => {
  expect(withAuthenticatedGroup(["system:unauthenticated"])).toEqual(["system:unauthenticated"]);
});
