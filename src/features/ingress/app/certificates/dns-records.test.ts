/** `test/e2e/acme.test.ts` covers RFC 2136 against a real name server. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { readDnsZones } from "./acme-dns-file.ts";
import { publishTxtRecords, findDnsZone } from "./dns-records.ts";

const world = createSystemWorld({ level: "error" });
const recordOf = (value: string) => ({ name: "_acme-challenge.a.example.com", value });

function zonesWith(...entries: readonly object[]) {
  const directory = testDirectory();
  const zones = entries.map((each) => ({ name: "example.com", waitSeconds: 0, ...each }));
  writeFileSync(join(directory, "token"), "secret\n");
  writeFileSync(join(directory, "zones.yaml"), JSON.stringify({ zones }));
  return readDnsZones(join(directory, "zones.yaml"));
}

/** The provider rejects the value `bad`. */
function startProvider() {
  const calls: string[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      const body = await request.text();
      if (request.headers.get("authorization") !== "Bearer secret" || body.includes("bad")) {
        return new Response("no", { status: 403 });
      }
      if (body.includes("leftover")) return Response.json({ errors: [{ code: 81058 }] }, { status: 400 });
      calls.push(`${request.method} ${pathname}${search} ${body}`.trim());
      if (search.includes("TXT"))
        return Response.json({
          result: [
            { id: "r8", content: "other" },
            { id: "r9", content: '"leftover"' },
          ],
        });
      return Response.json({ result: request.method === "GET" ? [{ id: "z1" }] : { id: "r1" } });
    },
  });
  return { calls, url: server.url.origin, [Symbol.asyncDispose]: () => server.stop(true) };
}

test("the Cloudflare provider creates the DNS-01 record and deletes it by ID", async () => {
  await using provider = startProvider();
  const zones = zonesWith({ cloudflare: { url: provider.url, tokenFile: "token" } });
  await (await publishTxtRecords(world, zones, [recordOf("v")]))[Symbol.asyncDispose]();
  expect(provider.calls).toEqual([
    "GET /zones?name=example.com",
    String.raw`POST /zones/z1/dns_records {"type":"TXT","name":"_acme-challenge.a.example.com","content":"\"v\"","ttl":60}`,
    "DELETE /zones/z1/dns_records/r1",
  ]);
});

test("a record that a crash has left at Cloudflare is adopted, and deleted afterwards", async () => {
  await using provider = startProvider();
  const zones = zonesWith({ cloudflare: { url: provider.url, tokenFile: "token" } });
  await (await publishTxtRecords(world, zones, [recordOf("leftover")]))[Symbol.asyncDispose]();
  expect(provider.calls.at(-1)).toBe("DELETE /zones/z1/dns_records/r9");
});

test("if a webhook rejects a record, the earlier ones are deleted and the error contains no secret", async () => {
  await using provider = startProvider();
  const zones = zonesWith({ webhook: { url: `${provider.url}/key/`, tokenFile: "token" } });
  await expect(publishTxtRecords(world, zones, [recordOf("v"), recordOf("bad")])).rejects.toThrow(
    /^failed to create the record \S+ with webhook: 127\.0\.0\.1:\d+ returned 403: no$/,
  );
  const body = '{"fqdn":"_acme-challenge.a.example.com.","value":"v"}';
  expect(provider.calls).toEqual([`POST /key/present ${body}`, `POST /key/cleanup ${body}`]);
});

test("a DNS-01 command receives the record name and value as arguments", async () => {
  const log = join(testDirectory(), "calls");
  const zones = zonesWith({ command: ["sh", "-c", `echo "$@" >> ${log}`, "hook"] });
  await (await publishTxtRecords(world, zones, [recordOf("v")]))[Symbol.asyncDispose]();
  expect(readFileSync(log, "utf8")).toBe(
    ["present", "cleanup"].map((verb) => `${verb} ${recordOf("").name}. v\n`).join(""),
  );
  await expect(publishTxtRecords(world, zonesWith({ command: ["false"] }), [recordOf("v")])).rejects.toThrow(
    "false exited with code 1",
  );
});

test("a DNS name matches the longest zone suffix on a label boundary", () => {
  const zones = zonesWith({ command: ["a"] }, { name: "Home.Example.com.", command: ["b"] });
  const names = ["*.home.example.com", "example.com", "notexample.com"];
  expect(names.map((name) => findDnsZone(zones, name)?.name)).toEqual(["home.example.com", "example.com", undefined]);
});

test.each([
  [{}, "exactly one of"],
  [{ command: ["a"], webhook: { url: "http://a" } }, "exactly one of"],
  [{ cloudflare: { tokenFile: "missing" } }, "cannot be read"],
  [{ command: ["a"], wildcardFor: ["a"] }, "wildcardFor"],
])("the zone %j is rejected", (entry, message) => {
  expect(() => zonesWith(entry)).toThrow(message);
});
