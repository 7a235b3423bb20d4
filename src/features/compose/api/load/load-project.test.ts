import { describe, expect, test } from "bun:test";
import { loadTestProject } from "../test-project.ts";
import { LoadBudget } from "./budget.ts";
import { parseDotenv } from "./dotenv.ts";
import { interpolate } from "./interpolate.ts";
import { loadPastedProject } from "./pasted.ts";
import { parseCommand, parsePorts } from "./short-forms.ts";

const variables = { get: (name: string) => ({ A: "a", EMPTY: "" })[name], onUnset() {}, budget: new LoadBudget() };
const web = (...parameters: Parameters<typeof loadTestProject>) =>
  loadTestProject(...parameters).project.services["web"]!;

describe("variable interpolation", () => {
  test.each([
    ["$A ${A} $$A $", "a a $A $"],
    ["${EMPTY:-x} ${EMPTY-x} ${NONE-x}", "x  x"],
    ["${A:+x} ${EMPTY:+x} ${EMPTY+x}", "x  x"],
    ["${NONE:-${ALSO:-${A}}}", "a"],
  ])("%s becomes %j", (text, expected) => expect(interpolate(text, variables)).toBe(expected));

  test("a missing required variable reports its location and its reason", () => {
    expect(() => loadTestProject("services:\n  web:\n    image: ${TAG:?choose a version}")).toThrow(
      "compose.yaml:3: services.web.image: the required variable TAG has no value: choose a version",
    );
  });

  test("an unset variable causes a warning", () => {
    expect(loadTestProject("services: {web: {image: a$TAG}}").warnings).toEqual([
      "the variable TAG is not set, and defaults to an empty string",
    ]);
  });

  test("an env file supports comments, quotes, multi-line values and references to earlier variables", () => {
    const text = `# note\nexport B=1 # note\nC='$B # x'\nD="$B\\n\n2"\nE=\${B}\${A}\nA\nNONE\n`;
    expect(Object.fromEntries(parseDotenv(".env", text, variables))).toEqual({
      B: "1",
      C: "$B # x",
      D: "1\n\n2",
      E: "1a",
      A: "a",
    });
    expect(() => parseDotenv(".env", "A=1\nB C=2", variables)).toThrow(".env:2: ");
  });

  test("shell variables override .env, and environment overrides env_file", () => {
    const file = "services: {web: {image: $X$Y, env_file: web.env, environment: [P=own, X]}}";
    expect(web(file, { ".env": "X=1\nY=2", "web.env": "P=file\nQ=file" }, { environment: { Y: "3" } })).toMatchObject({
      image: "13",
      environment: { P: "own", Q: "file", X: "1" },
    });
  });
});

describe("short syntax", () => {
  test("is expanded for ports", () => {
    expect(parsePorts("[::1]:53:5353/udp")).toEqual([
      { host_ip: "::1", published: "53", target: 5353, protocol: "udp" },
    ]);
    expect(parsePorts("80-81:90-91").map(({ published, target }) => [published, target])).toEqual([
      ["80", 90],
      ["81", 91],
    ]);
    expect(() => parsePorts("80-82:90-91")).toThrow("differ in length");
  });

  test("is expanded for commands", () => {
    expect(parseCommand(String.raw`sh -c "echo \$HOME \"a b\"" 'c \d' e\ f`)).toEqual([
      "sh",
      "-c",
      'echo $HOME "a b"',
      "c \\d",
      "e f",
    ]);
  });

  test("is expanded for volumes, sizes and health checks", () => {
    const file = `
services:
  web: { image: a, volumes: [data:/a, ./b:/b:ro, ~/c:/c, /d], mem_limit: 1.5g, healthcheck: { test: curl localhost } }
volumes: { data: }`;
    expect(web(file)).toMatchObject({
      volumes: [
        { type: "volume", source: "data", target: "/a" },
        { type: "bind", source: "/home/jane/shop/b", read_only: true },
        { type: "bind", source: "/home/jane/c" },
        { type: "volume", target: "/d" },
      ],
      mem_limit: "1610612736",
      healthcheck: { test: ["CMD-SHELL", "curl localhost"] },
    });
  });

  test("duplicate list items are removed", () => {
    expect(web("services: {web: {image: a, ports: ['80:80', '80:80']}}").ports).toHaveLength(1);
  });
});

describe("multiple Compose files", () => {
  test("a later file appends to lists, replaces commands, and supports !reset and !override", () => {
    const first =
      "services: {web: {image: a, command: [x], ports: ['1:1'], dns_opt: [a], cap_add: [A], volumes: ['/a:/m']}}";
    const second =
      "services: {web: {command: [y], ports: ['2:2'], dns_opt: !reset [], cap_add: !override [B], volumes: ['/b:/m']}}";
    const service = web(first, { "more.yaml": second }, { paths: ["compose.yaml", "more.yaml"] });
    expect(service).toMatchObject({
      command: ["y"],
      ports: [{ target: 1 }, { target: 2 }],
      cap_add: ["B"],
      volumes: [{ source: "/b" }],
    });
    expect(service.dns_opt).toBeUndefined();
  });

  test("an extended service's paths are relative to its own file", () => {
    const others = { "base/all.yaml": "services: {base: {image: a, volumes: ['./x:/x'], environment: {A: 1, B: 1}}}" };
    expect(
      web("services: {web: {extends: {file: base/all.yaml, service: base}, environment: {B: 2}}}", others),
    ).toMatchObject({
      volumes: [{ source: "/home/jane/shop/base/x" }],
      environment: { A: "1", B: "2" },
    });
  });

  test("an included project has its own variables", () => {
    const others = { "db/compose.yaml": "services: {db: {image: $IMAGE}}", "db/.env": "IMAGE=postgres" };
    expect(
      loadTestProject("include: [db/compose.yaml]\nservices: {web: {image: a}}", others).project.services["db"]!.image,
    ).toBe("postgres");
  });

  test("cycles are rejected", () => {
    expect(() => loadTestProject("include: [compose.yaml]")).toThrow("forms a cycle");
    expect(() => loadTestProject("services: {a: {extends: b}, b: {extends: a}}")).toThrow("forms a cycle");
    expect(() => loadTestProject("services: {a: {image: a, depends_on: [b]}, b: {image: a, depends_on: [a]}}")).toThrow(
      "depends on itself",
    );
  });
});

test("a service with a profile is enabled by selecting the profile or the service", () => {
  const file = "services: {web: {image: a}, debug: {image: a, profiles: [tools]}}";
  expect(loadTestProject(file).disabled).toEqual(["debug"]);
  expect(loadTestProject(file, {}, { profiles: ["tools"] }).disabled).toEqual([]);
  expect(loadTestProject(file, {}, { services: ["debug"] }).disabled).toEqual([]);
});

test("all schema errors are reported together, each with its line", () => {
  expect(() => loadTestProject("services:\n  web:\n    image: a\n    prots: []\n    ports: 80")).toThrow(
    /compose.yaml:5: services.web.ports: the value must be a list[^]*compose.yaml:4: services.web.prots: the Compose Specification has no such key here/,
  );
});

test("a list that is merged into a mapping is rejected with its line", () => {
  const file =
    "x-a: &list [A=1]\nx-b: &map {image: a}\nservices:\n  web:\n    <<: [*map]\n    environment:\n      <<: *list";
  expect(() => loadTestProject(file)).toThrow("compose.yaml:7: << merges only mappings");
});

describe("a project cannot exhaust memory", () => {
  const lines = (length: number, line: (at: number) => string) =>
    Array.from({ length }, (_, at) => `${line(at)}\n`).join("");
  const long = "a".repeat(2 ** 20);
  const byAliases = "with compose.yaml and its aliases, the project grows to more than 32 MiB";

  test.each(["[a]", "[]"])("by nested YAML aliases of %s", (first) => {
    const levels = lines(12, (at) => `x-${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]`);
    expect(() => loadTestProject(`x-0: &a0 ${first}\n${levels}`)).toThrow(byAliases);
  });

  test("by merge keys, by aliases of a long text, or by an anchor that contains itself", () => {
    const levels = lines(40, (at) => `x-${at + 1}: &a${at + 1} {<<: [*a${at}, *a${at}]}`);
    expect(() => loadTestProject(`x-0: &a0 {a: b}\n${levels}`)).toThrow(byAliases);
    expect(() => loadTestProject(`x-a: &a ${long}\nx-b: [${"*a,".repeat(40)}]`)).toThrow(byAliases);
    expect(() => loadTestProject("x-a: &a [*a]")).toThrow("compose.yaml:1: anchor 'a' value contains itself");
  });

  test("by variable interpolation", () => {
    expect(() => loadTestProject("services: {}", { ".env": `A=a\n${"A=$A$A\n".repeat(40)}` })).toThrow(
      "with the variable A,",
    );
    expect(() => loadTestProject(`x-a: [${"$A,".repeat(40)}]`, { ".env": `A=${long}` })).toThrow(
      /^with the variable A, [^\n]*$/,
    );
  });

  test("by extends", () => {
    const heirs = lines(40, (at) => `  s${at}: {extends: base}`);
    expect(() => loadTestProject(`services:\n  base: {image: ${long}}\n${heirs}`)).toThrow("with the extends key of s");
  });

  test("by files that include the next one twice", () => {
    const files = Array.from({ length: 30 }, (_, at) => [`${at}.yaml`, `include: [${at + 1}.yaml, ${at + 1}.yaml]`]);
    expect(() =>
      loadTestProject("include: [0.yaml]", { ...Object.fromEntries(files), "30.yaml": "services: {}" }),
    ).toThrow("the project reads files more than 10000 times");
  });

  test.each(["compose.yaml", ".env", "web.env"])("by a large %s", (name) => {
    expect(() =>
      loadTestProject("services: {web: {image: a, env_file: web.env}}", { [name]: `#${long.repeat(4)}` }),
    ).toThrow(`${name} is larger than 4 MiB`);
  });

  test("but many services may share an anchor", () => {
    const common = `x-common: &common\n  image: a\n  environment:\n${lines(100, (at) => `    V${at}: value`)}`;
    const { project } = loadTestProject(`${common}services:\n${lines(300, (at) => `  s${at}: {<<: *common}`)}`);
    expect(Object.keys(project.services)).toHaveLength(300);
  });
});

test("a pasted Compose file requires a project name", () => {
  const pasted = { file: "services: {web: {image: $A}}", variables: "A=b" };
  expect(() => loadPastedProject({ ...pasted, name: "" })).toThrow("the project has no name");
  expect(loadPastedProject({ ...pasted, name: "shop" }).project).toMatchObject({
    name: "shop",
    services: { web: { image: "b" } },
  });
});

test("a pasted Compose file gets no warning about an env file", () => {
  const pasted = {
    file: "services: {web: {image: a, environment: [A=$A, B=$B]}}",
    variables: "A=a\nB=b",
    name: "shop",
  };
  expect(loadPastedProject(pasted, { A: "stored" }).warnings).toEqual([]);
});
