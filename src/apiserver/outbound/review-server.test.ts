import { expect, mock, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createReviewSender } from "./review-server.ts";

test.each([
  ["ECONNRESET", 1, 2, "answered"],
  ["ECONNRESET", 9, 5, "failed"],
  ["ECONNREFUSED", 1, 1, "failed"],
])("a review that fails with %s %i times is sent %i times", async (code, failures, tries, outcome) => {
  const world = createFakeWorld();
  const send = mock(async (): Promise<Response> => {
    if (send.mock.calls.length <= failures) throw Object.assign(new Error(code), { code });
    return Response.json({});
  });
  const review = createReviewSender(world, { send, upgrade: send });
  const result = review({ url: "https://hook", trust: {} }, {}, { timeoutMs: 10_000 }).then(
    () => "answered",
    () => "failed",
  );
  await world.advance(5_000);
  expect(await result).toBe(outcome);
  expect(send).toHaveBeenCalledTimes(tries);
});
