import { describe, expect, mock, test } from "bun:test";
import type { Clock } from "#lib/base/index.ts";
import { AcmeClient, type AccountKey, createAccountKey, thumbprintOf } from "./client.ts";
import type { AcmeError } from "./protocol.ts";

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const server = "https://acme.test";
const decode = <T>(text: string): T => JSON.parse(Buffer.from(text, "base64url").toString()) as T;

/** A clock whose timers fire as soon as the current event loop turn ends. */
const impatient: Clock = {
  now: () => 0,
  monotonicMs: () => 0,
  after(_, callback) {
    const timer = setImmediate(callback);
    return () => clearImmediate(timer);
  },
};

interface Head {
  readonly nonce: string;
  readonly url: string;
  readonly jwk?: AccountKey;
  readonly kid?: string;
}

/** A fake ACME server that checks signatures, URLs and nonces. `isValid` controls whether host validation succeeds. */
function acmeServer({ isValid = true, lostNonces = 0, retryAfter = "", isRateLimited = false, slowPolls = 1 } = {}) {
  let nonces = 0;
  let lost = lostNonces;
  let account: AccountKey | undefined;
  let polls = 0;
  const known = new Set<string>();
  const requests: string[] = [];
  const answer = (body: unknown, init: ResponseInit = {}): Response => {
    const nonce = `nonce-${nonces++}`;
    known.add(nonce);
    const text = typeof body === "string" ? body : JSON.stringify(body);
    return new Response(text, {
      ...init,
      headers: { "replay-nonce": nonce, "retry-after": retryAfter, ...init.headers },
    });
  };
  const refuse = (type: string, detail: string) =>
    answer({ type: `urn:ietf:params:acme:error:${type}`, detail }, { status: 400 });
  const order = (status: string) => ({
    status,
    authorizations: [`${server}/authz`],
    finalize: `${server}/finalize`,
    ...(status === "valid" ? { certificate: `${server}/certificate` } : {}),
  });
  const routes: Record<string, () => Response> = {
    "/account": () => answer({}, { status: 201, headers: { location: `${server}/account/1` } }),
    "/order": () => answer(order("pending"), { status: 201, headers: { location: `${server}/order/1` } }),
    // ZeroSSL's gateway times out while it signs (github.com/zerossl/zerossl, issues 8 and 9).
    "/order/1": () =>
      polls++ >= slowPolls
        ? answer(order("valid"))
        : polls === 2
          ? answer("<html>", { status: 504 })
          : answer(order("processing")),
    "/authz": () => {
      const status = requests.includes("/challenge") ? (isValid ? "valid" : "invalid") : "pending";
      const error = status === "invalid" ? { error: { type: "urn:x:connection", detail: "connection refused" } } : {};
      const challenges = [
        { type: "dns-01", url: "" },
        { type: "http-01", url: `${server}/challenge`, ...error },
      ];
      return answer({ status, identifier: { value: "a.test" }, challenges });
    },
    "/challenge": () => answer({}),
    "/finalize": () => answer(order("processing")),
    "/certificate": () => answer("PEM"),
  };
  const send = async (request: Request): Promise<Response> => {
    const { pathname: path } = new URL(request.url);
    if (path === "/directory") {
      return Response.json({
        newNonce: `${server}/nonce`,
        newAccount: `${server}/account`,
        newOrder: `${server}/order`,
      });
    }
    if (path === "/nonce") return answer("");
    const { protected: head, payload, signature } = (await request.json()) as Record<string, string>;
    const { nonce, url, jwk, kid } = decode<Head>(head!);
    if (jwk !== undefined && path === "/account") account = jwk;
    expect([url, kid ?? "new"]).toEqual([request.url, path === "/account" ? "new" : `${server}/account/1`]);
    const key = await crypto.subtle.importKey("jwk", account!, algorithm, false, ["verify"]);
    const signed = new TextEncoder().encode(`${head}.${payload}`);
    expect(await crypto.subtle.verify(algorithm, key, Buffer.from(signature!, "base64url"), signed)).toBe(true);
    if (lost-- > 0 || !known.delete(nonce)) return refuse("badNonce", "unknown nonce");
    if (isRateLimited) return refuse("rateLimited", "too many orders");
    requests.push(path);
    return routes[path]!();
  };
  return { send, requests };
}

async function order(given: Parameters<typeof acmeServer>[0] = {}) {
  const { send, requests } = acmeServer(given);
  const accountKey = await createAccountKey();
  const after = mock(impatient.after);
  const clock = { ...impatient, after, monotonicMs: () => (given.slowPolls ? after.mock.calls.length * 2_000 : 0) };
  const client = new AcmeClient({
    directory: `${server}/directory`,
    email: "a@b.test",
    accountKey,
    send,
    clock,
  });
  const result = client.order(["a.test"], Uint8Array.of(1), { type: "http-01" });
  await result.catch(() => undefined);
  return { result, requests, delaysMs: clock.after.mock.calls.map(([ms]) => ms) };
}

describe("an ACME order", () => {
  test("completes every step, polling the ACME server", async () => {
    const { result, requests } = await order();
    expect(await result).toBe("PEM");
    const steps = [
      "/account",
      "/order",
      "/authz",
      "/challenge",
      "/authz",
      "/finalize",
      "/order/1",
      "/order/1",
      "/certificate",
    ];
    expect(requests).toEqual(steps);
  });

  test("waits eleven minutes for the signature, despite a gateway's timeout", async () => {
    expect(await (await order({ slowPolls: 330 })).result).toBe("PEM");
  });

  test("retries requests after a badNonce error", async () => {
    expect(await (await order({ lostNonces: 3 })).result).toBe("PEM");
    await expect((await order({ lostNonces: 4 })).result).rejects.toThrow("unknown nonce");
  });

  test.each([
    ["", 2_000, 0],
    ["soon", 2_000, 0],
    ["30", 30_000, 30_000],
    ["Thu, 01 Jan 1970 00:01:00 GMT", 60_000, 60_000],
    ["9999999", 120_000, 86_400_000],
  ])(
    "with Retry-After %j, polls after %d ms, and reports a rate limit of %d ms",
    async (retryAfter, pollMs, retryAfterMs) => {
      expect((await order({ retryAfter })).delaysMs).toEqual([pollMs]);
      const { result } = await order({ retryAfter, isRateLimited: true });
      await expect(result).rejects.toMatchObject({ type: "rateLimited", retryAfterMs });
    },
  );

  test("reports why a host could not be validated", async () => {
    const error = await (await order({ isValid: false })).result.catch((reason: AcmeError) => reason);
    expect((error as AcmeError).message).toBe("connection refused");
  });
});

test("the RFC 7638 JWK thumbprint ignores non-required members", async () => {
  const key = await createAccountKey();
  const { kty, crv, x, y } = key;
  expect(await thumbprintOf(key)).toBe(await thumbprintOf({ y: y!, x: x!, crv: crv!, kty: kty! }));
  expect(await thumbprintOf(key)).toMatch(/^[\w-]{43}$/);
});
