import { expect, test } from "bun:test";
import { rawTerminalSettings, terminalSettingsBytes } from "./terminal.ts";

test("raw mode matches stty raw -echo", () => {
  // The settings of `stty sane` on Linux, followed by the result of applying cfmakeraw(3).
  const sane = new Uint8Array(terminalSettingsBytes);
  new Uint32Array(sane.buffer, 0, 4).set([0o2400, 0o5, 0o277, 0o105073]);
  sane.set([3, 28, 127, 21, 4, 0, 1], 17);
  const raw = rawTerminalSettings(sane);
  expect([...new Uint32Array(raw.buffer, 0, 4)]).toEqual([0, 0o4, 0o277, 0o5060]);
  expect([...raw.slice(17, 24)]).toEqual([3, 28, 127, 21, 4, 0, 1]);
  expect(sane[17]).toBe(3);
});
