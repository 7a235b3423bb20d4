import { expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import { startServer, type TestServer } from "./harness.ts";

const whoami = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
const jane: UserInfo = { username: "jane", groups: ["developers"] };

async function as(api: TestServer, headers: Record<string, string>, user?: UserInfo) {
  const { code, body } = await api.call("POST", whoami, {}, { headers, ...(user ? { user } : {}) });
  return code === 201 ? body.status.userInfo : body.message;
}

test("an administrator can impersonate another user", async () => {
  await using api = await startServer();
  expect(await as(api, { "impersonate-user": "jane", "impersonate-group": "developers, testers" })).toEqual({
    username: "jane",
    groups: ["developers, testers", "system:authenticated"],
  });
  expect(await as(api, { "impersonate-user": "system:serviceaccount:shop:web" })).toEqual({
    username: "system:serviceaccount:shop:web",
    groups: ["system:serviceaccounts", "system:serviceaccounts:shop", "system:authenticated"],
  });
  const more = { "impersonate-uid": "u-1", "impersonate-extra-example.com%2fteam": "a,b" };
  expect(await as(api, { "impersonate-user": "jane", ...more })).toEqual({
    username: "jane",
    uid: "u-1",
    groups: ["system:authenticated"],
    extra: { "example.com/team": ["a,b"] },
  });
});

test("an impersonated request has only the impersonated user's permissions", async () => {
  await using api = await startServer();
  const { code, body } = await api.call("GET", "/api/v1/nodes", undefined, { headers: { "impersonate-user": "jane" } });
  expect([code, body.message]).toEqual([
    403,
    'nodes is forbidden: User "jane" cannot list resource "nodes" in API group "" at the cluster scope',
  ]);
  const anonymous = { "impersonate-user": "system:anonymous" };
  expect((await api.call("GET", "/api", undefined, { headers: anonymous })).code).toBe(403);
});

test.each([
  [{ "impersonate-user": "bob" }, 'users "bob" is forbidden: User "jane" cannot impersonate resource "users"'],
  [
    { "impersonate-user": "system:serviceaccount:shop:web" },
    'serviceaccounts "web" is forbidden: User "jane" cannot impersonate resource "serviceaccounts" in API group "" in the namespace "shop"',
  ],
])("%p needs permission to impersonate", async (headers, message) => {
  await using api = await startServer();
  expect(await as(api, headers, jane)).toStartWith(message);
});

test("impersonating groups without a user is an error", async () => {
  await using api = await startServer();
  expect(await as(api, { "impersonate-group": "system:masters" }, jane)).toContain("without a user name");
});
