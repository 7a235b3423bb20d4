import { expect, test } from "bun:test";
import { LiveView } from "./live-view.ts";

test("the live view redraws in place, only on change, and clips to the terminal size", () => {
  const written: string[] = [];
  const view = new LiveView((text) => written.push(text));
  const size = { rows: 4, columns: 14 };
  view.draw(["NAME", "한".repeat(9)], size);
  view.draw(["NAME", "한".repeat(9)], size);
  view.draw(["NAME", "a", "b", "c"], size, 5);
  expect(written).toEqual([
    `NAME\x1b[K\n${"한".repeat(6)}\x1b[K\n\x1b[J`,
    "\x1b[2FNAME\x1b[K\na\x1b[K\n… and 7 more\x1b[K\n\x1b[J",
  ]);
});
