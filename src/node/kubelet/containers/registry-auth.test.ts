import { expect, test } from "bun:test";
import type { Secret } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { credentialsFor } from "./registry-auth.ts";

const secretOf = (uid: string, auths: object): Secret => ({
  metadata: namespacedMeta({ uid }),
  type: "kubernetes.io/dockerconfigjson",
  data: { ".dockerconfigjson": btoa(JSON.stringify({ auths })) },
});
const login = { username: "ada", password: "x" };

test.each([
  ["*-eu.shop.example", "hub-eu.shop.example/app", true],
  ["hub*u*.example", "hub.example/app", false],
  ["*.example", "hub.shop.example/app", false],
  ["shop.*", "shop.example:5000/app", false],
  ["https://shop.example/v2/team", "shop.example/team/app:1", true],
  ["shop.example/team", "shop.example/other/app", false],
  ["https://index.docker.io/v1/", "index.docker.io/team/app", true],
  ["https://index.docker.io/v1/", "app", true],
])("the credential entry %s matches the image %s: %p", (pattern, image, applies) => {
  expect(credentialsFor(image, [secretOf("a", { [pattern]: login })])).toHaveLength(Number(applies));
});

test("all valid credentials are returned, most specific first, and auth overrides the other fields", () => {
  const secrets = [
    secretOf("broken", { "shop.example": { auth: "%" } }),
    secretOf("general", { "shop.example": login }),
    secretOf("specific", { "shop.example/app": { username: "", password: "", auth: btoa("bob:y:z") } }),
  ];
  expect(credentialsFor("shop.example/app", secrets)).toEqual([
    { secretUid: "specific", auth: { username: "bob", password: "y:z" } },
    { secretUid: "general", auth: login },
  ]);
});
