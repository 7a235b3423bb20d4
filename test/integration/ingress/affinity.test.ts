/** Tests session affinity. Debian's nginx has no module for it, so there is no comparison with nginx. */
import { expect, test } from "bun:test";
import { type RawRequest, sendRawRequest, startBackend } from "./raw-http.ts";
import { type RouteOptions, startTestProxy } from "./test-proxy.ts";

/** Starts four pods, each of which responds with its number. */
async function start(annotations: NonNullable<RouteOptions["annotations"]>) {
  await using stack = new AsyncDisposableStack();
  const ports: number[] = [];
  for (const body of "0123") ports.push(stack.use(await startBackend(() => ({ body }))).port);
  const front = stack.use(await startTestProxy());
  front.service("app", ports);
  front.route("app", { host: "a.test", path: "/shop", annotations });
  const owned = stack.move();
  const ask = (request: RawRequest = {}) => sendRawRequest(front.port, { target: "/shop", ...request });
  return {
    ask,
    async podsOf(requestOf: (index: number) => RawRequest): Promise<readonly string[]> {
      const responses = await Promise.all(Array.from({ length: 40 }, (_, index) => ask(requestOf(index))));
      return [...new Set(responses.map(({ text }) => text))];
    },
    removePod: (number: string) =>
      front.endpointSlices.delete(front.endpointSlices.get(`default/app-${ports[Number(number)]}`)!),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

test("an affinity cookie pins a client to a pod while the pod exists", async () => {
  await using front = await start({ affinity: "cookie" });
  const { text: pod, headers } = await front.ask();
  expect(headers["set-cookie"]).toMatch(/^INGRESSCOOKIE=\w+; Path=\/shop; HttpOnly$/);
  const bound = { headers: { cookie: `a=b; ${headers["set-cookie"]!.split(";")[0]}` } };
  expect(await front.podsOf(() => bound)).toEqual([pod]);
  expect((await front.ask(bound)).headers["set-cookie"]).toBeUndefined();
  expect((await front.podsOf(() => ({}))).length).toBeGreaterThan(1);
  front.removePod(pod);
  const moved = await front.ask(bound);
  expect([moved.status, moved.text === pod]).toEqual([200, false]);
  expect(moved.headers["set-cookie"]).toStartWith("INGRESSCOOKIE=");
});

test("annotations set the affinity cookie's attributes", async () => {
  await using front = await start({
    affinity: "cookie",
    "session-cookie-name": "route",
    "session-cookie-path": "/",
    "session-cookie-domain": "a.test",
    "session-cookie-max-age": "60",
    "session-cookie-expires": "60",
    "session-cookie-samesite": "Strict",
    "session-cookie-secure": "true",
  });
  const [pair, ...attributes] = (await front.ask()).headers["set-cookie"]!.split("; ");
  expect(pair).toStartWith("route=");
  expect(attributes.toSorted()).toEqual([
    "Domain=a.test",
    expect.stringMatching(/^Expires=.* GMT$/),
    "HttpOnly",
    "Max-Age=60",
    "Path=/",
    "SameSite=Strict",
    "Secure",
  ]);
});

test("upstream-hash-by routes equal keys to the same pod, and spreads different keys", async () => {
  await using front = await start({ "upstream-hash-by": "$http_x_user" });
  const of = (user: string) => ({ headers: { "x-user": user } });
  expect(await front.podsOf(() => of("ada"))).toHaveLength(1);
  expect((await front.podsOf((index) => of(`user${index}`))).length).toBeGreaterThan(1);
});
