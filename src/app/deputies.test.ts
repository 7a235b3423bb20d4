import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { controllerPermissions } from "#control/controllers/index.ts";
import { deputies } from "./deputies.ts";

test("every controller is in the list of deputies", () => {
  const listed = deputies.flatMap(({ controllers = [] }) => controllers);
  expect(listed.toSorted()).toEqual([...controllerPermissions().keys()].toSorted());
});

test("every file that acts as the administrator is in the list of deputies", () => {
  const files = [...new Bun.Glob("**/*.ts").scanSync(import.meta.dir)].filter(
    (file) =>
      !file.endsWith(".test.ts") &&
      /user: administrator\b|, administrator\)/.test(readFileSync(join(import.meta.dir, file), "utf8")),
  );
  const listed = deputies.flatMap(({ administratorIn = [] }) => administratorIn);
  expect(listed.toSorted()).toEqual(files.toSorted());
});
