import { expect, test } from "bun:test";
import { buildDashboard } from "#scripts/dashboard.ts";

const { files } = await buildDashboard();
const compressedBytes = (names: readonly string[]) =>
  names.reduce((sum, name) => sum + Bun.gzipSync(files.get(name) as string).length, 0);

test("the gzipped dashboard is under 1 MB, and its initial load under 138 kB", () => {
  const first = (files.get("index.html") as string).match(/(?<=\/ui\/)assets\/[^"]+/g)!;
  expect(compressedBytes([...files.keys()])).toBeLessThan(1_000_000);
  expect(compressedBytes(["index.html", ...first])).toBeLessThan(138_000);
});

test("the dashboard bundle imports no server module", () => {
  expect([...files].filter(([, text]) => /["'](node|bun):\w+/.test(text as string)).map(([name]) => name)).toEqual([]);
});
