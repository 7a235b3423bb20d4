import { describe, expect, test } from "bun:test";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { formatProblem } from "#features/health/cli/format-problem.ts";
import { formatBytes } from "#lib/base/index.ts";
import { dryRunNote, formatData, formatList, kindAndNameOf } from "./format.ts";
import { LinePrefixer } from "./lines.ts";
import { formatTable, TablePrinter } from "./table.ts";

test("truncating a long problem message preserves its remedy", () => {
  const detail = "A webhook fails. ".repeat(40);
  const remedy = "Remove-it.";
  const object = { kind: "Node", name: "m1" };
  expect(
    formatProblem(
      problemCatalog,
      { code: "NodeAgentDegraded", severity: "warning", object, detail, remedy, id: "a", parameters: {} },
      0,
    ),
  ).toContain("Remove-it.");
});

describe("tables", () => {
  test("columns are as wide as their widest cell, three spaces apart, without spaces at the end of a line", () => {
    expect(
      formatTable(
        ["NAME", "AGE"],
        [
          ["web-1", "5m"],
          ["db", "10d"],
        ],
      ),
    ).toBe("NAME    AGE\nweb-1   5m\ndb      10d\n");
  });
  test("wide characters occupy two columns", () => {
    expect(
      formatTable(
        ["A", "B"],
        [
          ["日本", "x"],
          ["ab", "y"],
        ],
        { showHead: false },
      ),
    ).toBe("日本   x\nab     y\n");
  });
  test("newlines and control characters are removed from cells", () => {
    expect(formatTable(["A", "B"], [["x\n  y", "\x1b[2Jz"]], { showHead: false })).toBe("x y   [2Jz\n");
  });
  test("rows printed later are aligned with earlier ones", () => {
    const printer = new TablePrinter();
    printer.format(["NAME", "AGE"], [["a-long-name", "1s"]]);
    expect(printer.format(["NAME", "AGE"], [["b", "2s"]], { showHead: false })).toBe("b             2s\n");
  });
});

describe("data output", () => {
  const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: "web" } };
  const deployment = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "web" } };
  test("prints object names", () =>
    expect([pod, deployment].map(kindAndNameOf)).toEqual(["pod/web", "deployment.apps/web"]));
  test("JSON ends with a newline; YAML has no document markers", () => {
    expect(formatData({ a: 1 }, "json")).toBe('{\n    "a": 1\n}\n');
    expect(formatData({ a: 1 }, "yaml")).toBe("a: 1\n");
  });
  test("a list with one item or none is still a List", () => {
    expect(JSON.parse(formatList([pod], "json"))).toMatchObject({ kind: "List", items: [pod] });
    expect(JSON.parse(formatList([], "json"))).toMatchObject({ kind: "List", items: [] });
  });
  test("marks dry runs in the output", () => {
    expect([dryRunNote(), dryRunNote("client"), dryRunNote("server")]).toEqual(["", " (dry run)", " (server dry run)"]);
  });
  test("formats sizes", () => {
    expect([999, 12_345, 127_149_589, 2_500_000_000].map(formatBytes)).toEqual([
      "1.0 kB",
      "12.3 kB",
      "127.1 MB",
      "2.50 GB",
    ]);
  });
});

describe("line prefixing", () => {
  const encode = (text: string) => new TextEncoder().encode(text);
  test("the output does not depend on chunk boundaries", () => {
    const text = "one\ntwo\n\nlast";
    for (let cut = 0; cut <= text.length; cut += 1) {
      const lines = new LinePrefixer("> ");
      const parts = [lines.push(encode(text.slice(0, cut))), lines.push(encode(text.slice(cut))), lines.end()];
      expect(parts.map((part) => new TextDecoder().decode(part)).join("")).toBe("> one\n> two\n> \n> last\n");
    }
  });
  test("an unterminated line is split at the length limit", () => {
    const lines = new LinePrefixer("> ");
    const chunk = new Uint8Array(700_000).fill(120);
    expect(lines.push(chunk).length).toBe(0);
    expect(lines.push(chunk).length).toBe(1_400_003);
    expect(lines.end().length).toBe(0);
  });
});
