import { expect, test } from "bun:test";
import { backupKinds } from "../index.ts";

/** Returns a line for each object in `value` that has plain fields. Descriptions only have to exist. */
function outline(value: object, path = ""): string[] {
  const entries = Object.entries(value);
  const nested = entries.filter(([, each]) => JSON.stringify(each)?.includes('{"'));
  const plain = entries
    .filter((each) => !nested.includes(each))
    .map(([key, each]) => (key === "description" && each ? "described" : `${key}=${JSON.stringify(each)}`));
  const pathOf = (key: string) => (key === "openAPIV3Schema" ? "" : key === "properties" ? path : `${path}.${key}`);
  return [
    ...(plain.length > 0 ? [`${path || "."} ${plain.join(" ")}`] : []),
    ...nested.flatMap(([key, each]) => outline(each, pathOf(key))),
  ];
}

// The API server prunes unknown fields, so an accidental change loses data of stored backups.
test.each(backupKinds.map(({ spec }) => [spec.names.kind, spec] as const))(
  "the stored form of a %s is stable",
  (_, spec) => {
    expect(outline(spec).join("\n")).toMatchSnapshot();
  },
);
