import { expect, test } from "bun:test";
import { deflateSync } from "fflate";
import { scenarioToFragment, playgroundLimits, scenarioFromFragment } from "./scenario.ts";

const packed = (value: unknown) =>
  `#shared=${deflateSync(new TextEncoder().encode(JSON.stringify(value))).toBase64({ alphabet: "base64url" })}`;

test("a share link encodes its scenario, and a plain URL fragment selects a lesson", () => {
  const scenario = { lesson: "pod", nodeCount: 4, files: { "가게.yaml": "a: 한글" }, objects: [{ kind: "Pod" }] };
  expect(scenarioFromFragment(scenarioToFragment(scenario)!)).toEqual(scenario);
  expect(scenarioFromFragment("#dns")).toEqual({ lesson: "dns" });
});

test("an oversized scenario gets no share link", () => {
  expect(
    scenarioToFragment({ lesson: "pod", files: { a: "x".repeat(playgroundLimits.scenarioBytes) } }),
  ).toBeUndefined();
});

test.each([
  ["is cut off", packed({ lesson: "pod", files: { a: "text" } }).slice(0, -8)],
  ["is not base64", "#shared=%%"],
  ["unpacks to 20 MB", packed({ lesson: "pod", files: { a: "x".repeat(20_000_000) } })],
  ["has a file that would block the editor", packed({ lesson: "pod", files: { a: "a: 1\n".repeat(20_000) } })],
  ["wants 1,000 nodes", packed({ lesson: "pod", nodeCount: 1000 })],
  ["has a command in the name of a file", packed({ lesson: "pod", files: { "a; node b.js": "" } })],
  ["has a file that is not text", packed({ lesson: "pod", files: { a: {} } })],
  ["has YAML in the place of objects", packed({ lesson: "pod", objects: "a: b" })],
])("a share link that %s is rejected", (_, fragment) => {
  expect(scenarioFromFragment(fragment)).toBeUndefined();
});
