import { expect, test } from "bun:test";
import { preserveRawHeaders } from "#lib/http/index.ts";
import type { Attributes, ResourceAttributes } from "../authz/attributes.ts";
import { createAuthorizer } from "../authz/authorizer.ts";
import { impersonate } from "./impersonation.ts";

const jane = { username: "jane", groups: ["developers"] };

/** `wanted` has the header names without `Impersonate-`. */
async function actAs(wanted: Record<string, string>, allows: (attributes: Attributes) => boolean = () => true) {
  const headers = new Headers(
    Object.entries(wanted).map(([name, value]): [string, string] => [`impersonate-${name}`, value]),
  );
  headers.set("accept", "*/*");
  const authorizer = createAuthorizer(() => [
    {
      authorize: (user, attributes) => ({ allowed: user === jane && allows(attributes), reason: "no role" }),
      rulesFor: () => undefined,
    },
  ]);
  return impersonate(headers, jane, authorizer);
}

const permission = (group: string, resource: string, name: string, namespace = ""): ResourceAttributes => ({
  type: "resource",
  verb: "impersonate",
  group,
  resource,
  name,
  namespace,
});
const bob = {
  user: "bob",
  group: "system:masters",
  uid: "7",
  "extra-example.com%2fteam": "shop",
  "extra-scope": "all",
};
const needed = [
  permission("", "users", "bob"),
  permission("", "groups", "system:masters"),
  permission("authentication.k8s.io", "uids", "7"),
  permission("authentication.k8s.io", "userextras/example.com/team", "shop"),
  permission("authentication.k8s.io", "userextras/scope", "all"),
];
const only =
  (...granted: Attributes[]) =>
  (asked: Attributes) =>
    granted.some((each) => Bun.deepEquals(each, asked));

test("impersonation succeeds with permission for every impersonated attribute", async () => {
  expect(await actAs(bob, only(...needed))).toEqual({
    username: "bob",
    uid: "7",
    groups: ["system:masters", "system:authenticated"],
    extra: { "example.com/team": ["shop"], scope: ["all"] },
  });
});

test.each(needed)("impersonation is forbidden without permission on $resource", async (missing) => {
  await expect(actAs(bob, only(...needed.filter((each) => each !== missing)))).rejects.toMatchObject({
    status: {
      code: 403,
      message: expect.stringContaining(
        `"${missing.name}" is forbidden: User "jane" cannot impersonate resource "${missing.resource}" in API group "${missing.group}" at the cluster scope: no role`,
      ),
    },
  });
});

test.each(["first", "second", "third"])(
  "impersonating several groups or extra values is forbidden without permission for the %s value",
  async (name) => {
    for (const header of ["group", "extra-scope"]) {
      const lines = ["first", "second", "third"].map((value): [string, string] => [`impersonate-${header}`, value]);
      const headers = new Headers([["impersonate-user", "bob"], ...lines]);
      preserveRawHeaders(headers, lines);
      const authorizer = createAuthorizer(() => [
        {
          authorize: (_, asked) => ({ allowed: asked.type === "resource" && asked.name !== name, reason: "" }),
          rulesFor: () => undefined,
        },
      ]);
      await expect(impersonate(headers, jane, authorizer)).rejects.toThrow(`"${name}" is forbidden`);
    }
  },
);

test("users need permission to impersonate even their own name and groups", async () => {
  await expect(actAs({ user: "jane" }, only())).rejects.toThrow('users "jane" is forbidden');
  await expect(actAs({ user: "jane", group: "developers" }, only(permission("", "users", "jane")))).rejects.toThrow(
    'groups "developers" is forbidden',
  );
});

test("impersonating a ServiceAccount requires permission in its namespace, and adds the ServiceAccount groups", async () => {
  const user = "system:serviceaccount:shop:web";
  expect(await actAs({ user }, only(permission("", "serviceaccounts", "web", "shop")))).toEqual({
    username: user,
    groups: ["system:serviceaccounts", "system:serviceaccounts:shop", "system:authenticated"],
  });
});

test.each(["x:system:serviceaccount:shop:web", "system:serviceaccount:shop:web:x", "system:serviceaccount:shop"])(
  "%s is impersonated as a regular user",
  async (user) => {
    expect(await actAs({ user }, only(permission("", "users", user)))).toEqual({
      username: user,
      groups: ["system:authenticated"],
    });
  },
);

test.each<[Record<string, string>, string[]]>([
  [{ user: "system:anonymous" }, ["system:unauthenticated"]],
  [{ user: "system:anonymous", group: "a" }, ["a", "system:unauthenticated"]],
  [{ user: "system:serviceaccount:shop:web", group: "a" }, ["a", "system:authenticated"]],
  [{ user: "bob", group: "system:authenticated" }, ["system:authenticated"]],
  [{ user: "bob", group: "system:unauthenticated" }, ["system:unauthenticated"]],
])("impersonating %j yields the groups %j", async (wanted, groups) => {
  expect((await actAs(wanted)).groups).toEqual(groups);
});

test("without impersonation headers, the user is unchanged", async () => {
  expect(await actAs({}, only())).toBe(jane);
});

test.each(["uid", "group", "extra-scope"])("Impersonate-%s requires Impersonate-User", async (header) => {
  await expect(actAs({ [header]: "x" })).rejects.toMatchObject({ status: { code: 400 } });
});

test("a badly escaped extra key is rejected", async () => {
  await expect(actAs({ user: "bob", "extra-%zz": "x" })).rejects.toThrow('extra field "%zz"');
});
