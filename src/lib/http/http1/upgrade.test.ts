import { describe, expect, test } from "bun:test";
import { readUpgradeRequest, readUpgradeResponse, wantsUpgrade } from "./upgrade.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

describe("request heads", () => {
  test("are parsed when they are complete", () => {
    const text = "GET /a?b=c HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n\r\n";
    for (let length = 0; length < text.length; length += 7) {
      expect(readUpgradeRequest(bytes(text.slice(0, length)))).toBe("incomplete");
    }
    const head = readUpgradeRequest(bytes(`${text}rest`));
    if (typeof head === "string") throw new Error(head);
    expect([head.method, head.target, head.length, head.headers.get("host")]).toEqual([
      "GET",
      "/a?b=c",
      text.length,
      "x",
    ]);
    expect(wantsUpgrade(head)).toBe(true);
  });

  test.each([
    "\r\n\r\n",
    "GET /\r\n\r\n",
    "get / HTTP/1.1\r\n\r\n",
    "GET / HTTP/1.0\r\n\r\n",
    "GET x HTTP/1.1\r\n\r\n",
    "GET / HTTP/1.1\r\nno colon\r\n\r\n",
    "GET / HTTP/1.1\r\n : x\r\n\r\n",
    "GET / HTTP/1.1\r\nA: b\nUpgrade: websocket\r\n\r\n",
    "GET / HTTP/1.1\r\nA: b\x01\r\n\r\n",
    "GET / HTTP/1.1\r\nA: b\r\n folded: c\r\n\r\n",
    `GET / HTTP/1.1\r\nA: ${"x".repeat(70_000)}`,
  ])("of other protocols are invalid (%#)", (text) => {
    expect(readUpgradeRequest(bytes(text))).toBe("invalid");
  });

  test("an Upgrade header without `Connection: upgrade` is ignored", () => {
    const head = readUpgradeRequest(bytes("GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n"));
    if (typeof head === "string") throw new Error(head);
    expect(wantsUpgrade(head)).toBe(false);
  });
});

test("response heads", () => {
  const head = readUpgradeResponse(bytes("HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\n\r\nbytes"));
  if (typeof head === "string") throw new Error(head);
  expect([head.status, head.headers.get("upgrade"), head.length]).toEqual([101, "x", 48]);
  expect(readUpgradeResponse(bytes("HTTP/1.1 101 OK\r\nnot a name: x\r\n\r\n"))).toBe("invalid");
  expect(readUpgradeResponse(bytes("SSH-2.0-x\r\n\r\n"))).toBe("invalid");
  expect(readUpgradeResponse(bytes("HTTP/1.1 200 OK\r\n"))).toBe("incomplete");
});
