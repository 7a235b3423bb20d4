import { expect, test } from "bun:test";
import { systemdCommandLine } from "./systemd.ts";

test("systemd expands nothing in a command line", () => {
  expect(systemdCommandLine(["/$a/agent", "stop", "/100% ${b}"])).toBe('"/$a/agent" stop "/100%% $${b}"');
});
