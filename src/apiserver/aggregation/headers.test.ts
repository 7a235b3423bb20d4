import { expect, test } from "bun:test";
import { proxyRequestHeaders } from "./headers.ts";

test("an extension API server receives one UTF-8 header per group, and no client-supplied identity headers", () => {
  const client = new Headers({ "x-remote-group": "a", x_remote_group: "b", transfer_encoding: "chunked" });
  // Truncated to a byte, U+0173 would be an "s".
  expect(proxyRequestHeaders(client, { username: "jane", groups: ["a,b", "system:master\u0173"] })).toEqual([
    ["X-Remote-User", "jane"],
    ["X-Remote-Group", "a,b"],
    ["X-Remote-Group", "system:master\xc5\xb3"],
  ]);
});

test.each([" system:masters", "system:masters ", "a\r\nX-Remote-Group: system:masters"])(
  "the group %j is refused",
  (group) => {
    expect(() => proxyRequestHeaders(new Headers(), { username: "jane", groups: [group] })).toThrow(
      "cannot pass the identity",
    );
  },
);
