import { expect, test } from "bun:test";
import { readUpgradeResponse } from "./upgrade.ts";

const bytes = (text: string) => new TextEncoder().encode(text);

test("parses the status line and headers of an upgrade response", () => {
  const head = readUpgradeResponse(bytes("HTTP/1.1 101 Switching Protocols\r\nUpgrade: x\r\n\r\nbytes"));
  if (typeof head === "string") throw new Error(head);
  expect([head.status, head.headers.get("upgrade"), head.length]).toEqual([101, "x", 48]);
  expect(readUpgradeResponse(bytes("HTTP/1.1 101 OK\r\nnot a name: x\r\n\r\n"))).toBe("invalid");
  expect(readUpgradeResponse(bytes("SSH-2.0-x\r\n\r\n"))).toBe("invalid");
  expect(readUpgradeResponse(bytes("HTTP/1.1 200 OK\r\n"))).toBe("incomplete");
});
