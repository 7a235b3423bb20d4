import { expect, test } from "bun:test";
import { restoredByAnnotation } from "#api/kubun/index.ts";
import { AnnotationReader } from "./reader.ts";
import { routeAnnotations } from "./tables.ts";

test("an unknown annotation is reported, but not the mark of a restore", () => {
  const annotations = { [restoredByAnnotation]: "1f0c", "kubun.dev/timeuot": "5s" };
  expect(new AnnotationReader({ annotations }, routeAnnotations).verdicts()).toEqual([
    { name: "kubun.dev/timeuot", outcome: "ignored", message: "kubun does not know it" },
  ]);
});
