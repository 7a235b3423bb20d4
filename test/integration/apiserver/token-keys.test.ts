/** The ServiceAccount token key can be replaced while the server runs. */
import { expect, test } from "bun:test";
import { createKey } from "#lib/pki/index.ts";
import { startServer } from "./harness.ts";

test("tokens signed with the previous key are valid only while that key is trusted", async () => {
  const old = createKey();
  const next = createKey();
  const keys = {
    issuer: "https://kubernetes.default.svc",
    privateKeyPem: old.key,
    publicKeyPem: old.publicKey,
    otherKeyPems: [next.publicKey] as readonly string[],
  };
  await using api = await startServer({ serviceAccounts: keys });
  const accounts = "/api/v1/namespaces/default/serviceaccounts";
  await api.call("POST", accounts, { metadata: { name: "default" } });
  const newToken = async () =>
    (await api.call("POST", `${accounts}/default/token`, { spec: { audiences: [] } })).body.status.token as string;
  const codeWith = async (token: string) => {
    const headers = { authorization: `Bearer ${token}` };
    return (await api.call("GET", "/api", undefined, { user: null, headers })).code;
  };
  const keyIds = async () =>
    (await api.call("GET", "/openid/v1/jwks")).body.keys.map(({ kid }: { kid: string }) => kid);

  const first = await newToken();
  const published = await keyIds();
  expect(published).toHaveLength(2);
  Object.assign(keys, { privateKeyPem: next.key, publicKeyPem: next.publicKey, otherKeyPems: [old.publicKey] });
  const second = await newToken();
  expect([await codeWith(first), await codeWith(second)]).toEqual([200, 200]);
  expect((await keyIds()).toSorted()).toEqual(published.toSorted());
  Object.assign(keys, { otherKeyPems: [] });
  expect([await codeWith(first), await codeWith(second)]).toEqual([401, 200]);
  expect(await keyIds()).toHaveLength(1);
});
