import { expect, spyOn, test } from "bun:test";
import { describeRefusal, download, fetchOutside } from "./fetch-outside.ts";

const serve = (fetch: (request: Request) => Response) => Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });

test("only a download follows a redirect, and without the password", async () => {
  const seen: (string | null)[] = [];
  using other = serve(({ headers }) => new Response(`${seen.push(headers.get("authorization"))}`));
  using first = serve(() => Response.redirect(`${other.url.origin}/login?key=secret`, 307));
  const response = await fetchOutside(first.url, { method: "POST", body: "data" });
  expect([await describeRefusal(response), seen]).toEqual([`307, a redirect to ${other.url.host}`, []]);
  expect((await download(`http://me:secret@${first.url.host}/`)).ok).toBe(true);
  expect(seen).toEqual([null]);
});

test("a signal replaces Bun's own timeout of five minutes", async () => {
  using sent = spyOn(globalThis, "fetch").mockResolvedValue(new Response());
  await fetchOutside("http://127.0.0.1/", { signal: AbortSignal.timeout(600_000) });
  await fetchOutside("http://127.0.0.1/", {});
  expect(sent.mock.calls.map(([, init]) => (init as BunFetchRequestInit).timeout)).toEqual([false, true]);
});

test.each([
  ["no topic\nnamed hidden", "400: no topic named …"],
  ["<!DOCTYPE html><title>Sign in</title>", "400"],
  ["", "400"],
])("describes the refusal %j", async (body, described) => {
  expect(await describeRefusal(new Response(body, { status: 400 }), ["hidden"])).toBe(described);
});
