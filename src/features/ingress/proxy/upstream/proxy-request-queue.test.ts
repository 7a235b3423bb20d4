import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { ProxyRequestQueue } from "./proxy-request-queue.ts";
import { WaitingRequest } from "./waiting-request.ts";

test("one namespace's Services cannot fill the queue", () => {
  const queue = new ProxyRequestQueue(createFakeWorld().clock);
  const hold = (service: string) => queue.hold({ service, isServable: () => true, resume: () => new WaitingRequest() });
  for (let count = 0; count < 10_000; count++) hold(`preview/web-${count % 10}`);
  expect(hold("preview/other")).toBeUndefined();
  expect(hold("shop/web")).toBeDefined();
  queue.check("preview/web-0");
  expect(hold("preview/other")).toBeDefined();
});
