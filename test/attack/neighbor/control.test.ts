/** The control for hostile.test.ts. */
import { describe, expect, test } from "bun:test";
import { serviceKeySupport } from "#features/compose/api/convert/keys.ts";
import { skipReason } from "../../e2e/harness.ts";
import { cannotRun } from "../../support/skip.ts";
import { omittedKeys, servicesOf } from "./application.ts";
import { testApplicationLife } from "./life.ts";

test("the application uses every supported key of a service", () => {
  const used = Object.values(servicesOf("one")).flatMap(Object.keys);
  const supported = Object.entries(serviceKeySupport).flatMap(([key, support]) => (Array.isArray(support) ? [] : key));
  expect(supported.filter((key) => !used.includes(key)).sort()).toEqual(omittedKeys);
});

describe.skipIf(cannotRun(skipReason))("beside an empty namespace", () => testApplicationLife({ isAttacked: false }));
