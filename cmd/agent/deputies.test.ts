import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { controllerSet } from "./controllers.ts";
import { deputies } from "./deputies.ts";

test("every controller is in the confused-deputy review list", () => {
  const listed = deputies.flatMap(({ controllers = [] }) => controllers);
  expect(listed.toSorted()).toEqual([...controllerSet.permissions().keys()].toSorted());
});

test("every file that acts as the administrator is in the confused-deputy review list", () => {
  const sources = join(import.meta.dir, "../../src");
  const files = [...new Bun.Glob("{app,features}/**/*.ts").scanSync(sources)].filter(
    (file) =>
      !file.endsWith(".test.ts") &&
      /user: systemAdminUser\b|, systemAdminUser\)/.test(readFileSync(join(sources, file), "utf8")),
  );
  const listed = deputies.flatMap(({ administratorIn = [] }) => administratorIn);
  expect(listed.toSorted()).toEqual(files.toSorted());
});
