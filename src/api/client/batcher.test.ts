import { describe, expect, test } from "bun:test";
import { isReason } from "#api/index.ts";
import { createBatchingSender, type BatchResponse } from "./batcher.ts";

type ItemAnswer = Awaited<BatchResponse["items"][number]>;

interface Sent {
  readonly path: string;
  readonly items: readonly string[];
  answer(path: string, answer?: ItemAnswer): void;
}

/** A server whose responses the test sends. Each response is named after its request path. */
function server() {
  const sent: Sent[] = [];
  const sendBatch = async (path: string, body: { readonly items: readonly object[] }) => {
    const items = (body.items as readonly { readonly path: string }[]).map((item) => item.path);
    const answers = new Map(items.map((each) => [each, Promise.withResolvers<ItemAnswer>()]));
    const answer = (each: string, given = { code: 201, body: { name: each } as unknown }) =>
      answers.get(each)!.resolve(given);
    sent.push({ path, items, answer });
    return { items: [...answers.values()].map(({ promise }) => promise) };
  };
  return { sent, write: createBatchingSender(sendBatch, queueMicrotask) };
}

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

describe("writes made in one event loop turn", () => {
  test("are sent as one request, and each is answered as soon as it is ready", async () => {
    const { sent, write } = server();
    const [a, conflict, slow] = ["/a", "/conflict", "/slow"].map((path) => write("POST", path, {}));
    await turn();
    expect(sent.map(({ path, items }) => [path, ...items])).toEqual([
      ["/apis/kubun.dev/v1alpha1/batch", "/a", "/conflict", "/slow"],
    ]);
    sent[0]!.answer("/a");
    expect(await a).toEqual({ name: "/a" });
    sent[0]!.answer("/conflict", { code: 409, body: { kind: "Status", reason: "Conflict" } });
    expect(isReason(await conflict!.catch((error: unknown) => error), "Conflict")).toBe(true);
    sent[0]!.answer("/slow");
    expect(await slow).toEqual({ name: "/slow" });
  });

  test("are split into several requests if there are many", async () => {
    const { sent, write } = server();
    for (let index = 0; index < 600; index++) void write("POST", `/${index}`, {});
    await turn();
    expect(sent.map(({ items }) => items.length)).toEqual([250, 250, 100]);
  });

  test("all fail if the whole request fails", async () => {
    const fail = () => Promise.reject(new Error("gone"));
    const write = createBatchingSender(fail, queueMicrotask);
    const outcomes = await Promise.allSettled([write("POST", "/a", {}), write("POST", "/b", {})]);
    expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  });
});
