import { expect, test } from "bun:test";
import { loadTestProject } from "../test-project.ts";

const stored = { X: "evil" };
const others = { "sub/compose.yaml": "services: {api: {build: {target: $Y}}}", "sub/.env": "Y=$X" };
const load = (text: string, local = {}) =>
  loadTestProject(text, others, { environment: stored, origins: { shell: {}, local, stored } });

test.each([
  "services: {web: {build: 'https://example.com/$X.git'}}",
  "services: {web: {build: {dockerfile_inline: RUN $X}}}",
  "services: {web: {build: {network: $X}}}",
  "services: {web: {build: {args: {BASE: $X}}}}",
  "services: {web: {build: {args: [X]}}}",
  "{services: {web: {build: {secrets: [key]}}}, secrets: {key: {file: $X}}}",
  "include: [sub/compose.yaml]",
])("a stored variable blocks builds, unless the user has the same value: %s", (text) => {
  expect(load(text).buildRestrictions.errors).toHaveLength(1);
  expect(load(text, stored).buildRestrictions.errors).toEqual([]);
});

test("a stored variable may name and label an image, which then gets no local tag", () => {
  const text = "services: {web: {image: $X, environment: [A=$X], build: {labels: {a: $X}}}}";
  expect(load(text).buildRestrictions).toEqual({ errors: [], untagged: ["web"] });
});

test.each(["services: {web: {image: a, environment: [$X]}}", "secrets: {key: {environment: $X}}"])(
  "a stored variable cannot select a variable of the shell: %s",
  (text) => expect(() => load(text)).toThrow("selects a variable of your shell"),
);
