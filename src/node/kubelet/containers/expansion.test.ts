import { expect, test } from "bun:test";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { containerEnvOf } from "./environment.ts";
import { VariableExpander, findVariableReferences } from "./expansion.ts";

test("expands variable references, keeps unknown names, and honors escapes", () => {
  const lookup = (name: string) => ({ A: "a", EMPTY: "" })[name];
  const expand = (text: string) => new VariableExpander().expand(text, lookup);
  expect(["$(A)", "$$(A)", "$$$(A)", "$(NOPE)$(", "x$(EMPTY)y$(A)$"].map(expand)).toEqual([
    "a",
    "$(A)",
    "$a",
    "$(NOPE)$(",
    "xya$",
  ]);
});

test("exponential variable expansion stops at the kernel's size limit", () => {
  const doubled = Array.from({ length: 40 }, (_, n) => ({ name: `V${n + 1}`, value: `$(V${n})$(V${n})` }));
  const container: Container = { name: "c", env: [{ name: "V0", value: "0123456789" }, ...doubled] };
  const pod: Pod = { metadata: namespacedMeta({ name: "p", namespace: "n" }), spec: { containers: [container] } };
  const references = { configMap: () => undefined, secret: () => undefined };
  const input = { nodeName: "", hostIps: [], podIps: [] } as never;
  expect(() => containerEnvOf({ pod, container, references, services: [], input })).toThrow("argument list too long");
});

test("the expansion size limit applies across all of a container's strings", () => {
  const expander = new VariableExpander();
  const long = "x".repeat(100_000);
  expect(() => {
    for (let count = 0; count < 1_000_000; count++) expander.expand("$(LONG)", () => long);
  }).toThrow("argument list too long");
});

test("a megabyte of unclosed references does not block the agent", () => {
  const text = "$(".repeat(500_000);
  expect(findVariableReferences(`$(A)${text}`)).toEqual(["A"]);
  expect(() => new VariableExpander().expand(text, () => undefined)).toThrow("argument list too long");
  expect(new VariableExpander().expand("$(A)$($$", () => "a")).toBe("a$($");
});

test.each(["", "x".repeat(100_000)])("envFrom stops reading its sources at the kernel's limit (%#)", (value) => {
  const envFrom = Array.from({ length: 1_000 }, () => ({ prefix: "P".repeat(10_000), configMapRef: { name: "m" } }));
  const container: Container = { name: "c", envFrom };
  const pod: Pod = { metadata: namespacedMeta({ name: "p", namespace: "n" }), spec: { containers: [container] } };
  let reads = 0;
  const references = {
    configMap: () => {
      reads++;
      return { metadata: namespacedMeta(), data: { A: value } };
    },
    secret: () => undefined,
  };
  const input = { nodeName: "", hostIps: [], podIps: [] } as never;
  expect(() => containerEnvOf({ pod, container, references, services: [], input })).toThrow("argument list too long");
  expect(reads).toBeLessThan(envFrom.length);
});
