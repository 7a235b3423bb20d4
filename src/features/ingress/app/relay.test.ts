import { expect, test } from "bun:test";
import { cannotRun } from "#test/support/skip.ts";
import { openApiRelay } from "./relay.ts";

test.skipIf(cannotRun(process.platform !== "linux" && "only Linux has abstract sockets"))(
  "the relay forwards only the proxy's requests, without impersonation headers",
  async () => {
    const passed: string[] = [];
    await using relay = openApiRelay(async ({ method, url, headers }) => {
      passed.push(`${method} ${new URL(url).pathname} ${headers.has("impersonate-user")}`);
      return new Response("{}");
    });
    const { path: unix, token } = relay.access as { path: string; token: string };
    const ask = async (line: string, secret = token): Promise<number> => {
      const [method = "", path] = line.split(" ");
      const headers = { authorization: `Bearer ${secret}`, "impersonate-user": "admin" };
      return (await fetch(`http://api${path}`, { unix, method, headers })).status;
    };
    const refused = [
      "GET /api/v1/secrets",
      "GET /api/v1/nodes/n1/proxy/logs",
      "GET /api/v1/namespaces/a/secrets/../pods",
      "GET /api/v1/namespaces/a%2fpods%2fb%2fexec%3f/secrets",
      "POST /api/v1/services",
      "PATCH /apis/kubun.dev/v1alpha1/hostclaims",
    ];
    for (const line of refused) expect([line, await ask(line)]).toEqual([line, 403]);
    expect([await ask("GET /api/v1/services", "guess"), await ask("GET /api/v1/services")]).toEqual([401, 200]);
    expect(passed).toEqual(["GET /api/v1/services false"]);
  },
);
