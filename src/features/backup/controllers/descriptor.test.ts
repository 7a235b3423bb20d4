import { expect, test } from "bun:test";
import { backupPermissions } from "./descriptor.ts";

test("the controllers gain or lose no permission by accident", () => {
  expect(backupPermissions.map((rule) => Object.values(rule).join(" "))).toMatchSnapshot();
});
