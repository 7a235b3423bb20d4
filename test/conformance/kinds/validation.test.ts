/** Validation and columns of each kind, with the expected messages. */
import { describe, expect, test } from "bun:test";
import { KindTester } from "./harness.ts";
import { kindSamples } from "./samples/index.ts";
import { withTypeMetaDefaults } from "./samples/sample.ts";

describe.each(
  kindSamples.map((each) => [`${each.resource.plural}.${each.resource.version}.${each.resource.group}`, each] as const),
)("%s", (_, sample) => {
  const { resource, invalid, frozen = [], invalidStatus = [] } = sample;
  const check = new KindTester(resource, withTypeMetaDefaults(resource, sample.valid));

  test("the sample can be created and updated", () => {
    expect(check.create()).toEqual([]);
    expect(check.update(() => {})).toEqual([]);
  });

  test.each(invalid)("is rejected with %s", (_what, change, errors) => {
    expect(check.create(change)).toEqual(errors as string[]);
  });

  test.each(frozen)("rejects an update to %s", (_what, change, errors) => {
    expect(check.update(change)).toEqual(errors as string[]);
  });

  test.each(invalidStatus)("rejects a status with %s", (_what, change, errors) => {
    expect(check.statusUpdate(change)).toEqual(errors as string[]);
  });

  test("round-trips through the storage version", () => {
    if (!resource.storedAs) return;
    const object = check.created();
    const { resourceVersion: _, ...metadata } = object.metadata;
    expect(resource.fromStored!(resource.toStored!({ ...object, metadata }))).toEqual({ ...object, metadata });
  });

  test("has the expected columns", () => {
    const { row } = sample;
    if (!row) return;
    const { Name, Age, "Created At": _, ...cells } = check.row(check.created());
    expect(Name).toBe(sample.valid.metadata.name);
    if (resource.columns.some(({ name }) => name === "Age")) expect(Age).toBe("<unknown>");
    expect(cells).toEqual({ ...row });
  });
});
