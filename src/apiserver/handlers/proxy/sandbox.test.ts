import { expect, test } from "bun:test";
import { anonymousUser } from "../../context.ts";
import { sandboxed } from "./sandbox.ts";

test("a pod's response cannot change the dashboard's origin", () => {
  const names = ["Alt-Svc", "Clear-Site-Data", "Strict-Transport-Security", "NEL", "Service-Worker-Allowed"];
  const given = new Headers([
    ...names.map((name): [string, string] => [name, "x"]),
    ["Set-Cookie", "a=1; PATH = /; Domain=example.com; Secure"],
    ["Set-Cookie", "b=2"],
  ]);
  const context = { request: new Request("https://api/"), user: anonymousUser };
  const { headers } = sandboxed(new Response("", { headers: given }), context, "/pods/web/proxy");
  expect(names.filter((name) => headers.has(name))).toEqual([]);
  expect(headers.getSetCookie()).toEqual(["a=1; Secure; Path=/pods/web/proxy", "b=2; Path=/pods/web/proxy"]);
});
