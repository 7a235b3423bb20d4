import { expect, test } from "bun:test";
import type { StringMapping } from "../model.ts";
import { type LoadRequest, loadProject, readVariables } from "./load-project.ts";
import { inMemoryFiles } from "./pasted.ts";

const directory = "/home/jane/shop";

interface Caller extends Pick<LoadRequest, "ignoresMisuses"> {
  readonly stored?: StringMapping;
  readonly shell?: StringMapping;
  readonly dotenv?: string;
}

function load(text: string, { stored = { X: "evil" }, shell = {}, dotenv = "", ...request }: Caller = {}) {
  const texts = {
    "compose.yaml": text,
    ".env": dotenv,
    evil: "",
    "uses.env": "A=$X",
    "branch.env": "A=${X:+$TOKEN}",
    "sub/compose.yaml": "services: {api: {build: {target: $Y}}}",
    "sub/.env": "Y=$X",
  };
  const files = inMemoryFiles(
    Object.fromEntries(Object.entries(texts).map(([name, each]) => [`${directory}/${name}`, each])),
    "/home/jane",
  );
  const variables = readVariables(files, { shell, stored }, { paths: [], directory });
  return loadProject({ ...request, ...variables, files, directory, paths: [`${directory}/compose.yaml`] });
}

const web = (fields: string) => `services: {web: {image: a, ${fields}}}`;

test.each([
  "services: {web: {image: 'web:${X:-1}'}}",
  web("build: 'https://example.com/$X.git'"),
  web("build: {labels: {a: $X}}"),
  web("build: {args: {BASE: $X}}"),
  web("build: {args: [X]}"),
  `{${web("build: {secrets: [key]}")}, secrets: {key: {environment: X}}}`,
  `{${web("secrets: [key]")}, secrets: {key: {environment: $X}}}`,
  `{${web("configs: [app]")}, configs: {app: {file: '\${X:-./app.conf}'}}}`,
  web("environment: [$X]"),
  web("environment: ['${X:-A=b}']"),
  web("environment: ['A$X=b']"),
  web("env_file: $X"),
  web("label_file: uses.env"),
  web("labels: {owner: $X}"),
  web("labels: ['traefik.http.routers.$X.rule=Host(`a`)']"),
  web("profiles: [$X, '']"),
  web("volumes: ['/mnt/$X:/data']"),
  web("user: $X"),
  web("x-kubun: {node: $X}"),
  "include: [sub/compose.yaml]",
])("a stored variable is refused, unless the user has the same value: %s", (text) => {
  expect(() => load(text)).toThrow(/the stored variable [XY] cannot be used here/);
  for (const local of [{ shell: { X: "evil" } }, { dotenv: "X=evil" }]) expect(() => load(text, local)).not.toThrow();
});

test.each([
  web("environment: {A: $X}"),
  web("environment: ['A=${X:?}']"),
  web("environment: ['X=${X}']"),
  web("environment: [X]"),
  web("env_file: uses.env"),
  web("command: [run, $X]"),
  web("entrypoint: run $X"),
  web("healthcheck: {test: check $X}"),
  web("post_start: [{command: run $X}]"),
  web("x-kubun: {host: $X.example}"),
  web("labels: ['traefik.http.routers.${COMPOSE_PROJECT_NAME}.rule=Host(`$X.example`)']"),
  web("labels: {caddy: $X.example}"),
  `{x-common: &common {A: $X}, ${web("environment: *common")}}`,
  `{${web("configs: [app]")}, configs: {app: {content: $X}}}`,
])("a stored variable supplies a value: %s", (text) => {
  expect(JSON.stringify(load(text).project)).toContain("evil");
});

test.each(["COMPOSE_PROFILES", "COMPOSE_REMOVE_ORPHANS", "COMPOSE_IGNORE_ORPHANS"])(
  "a stored %s is refused",
  (name) => {
    expect(() => load(web("user: a"), { stored: { [name]: "1" } })).toThrow(`the stored variable ${name}`);
  },
);

test("a stored variable cannot decide whether a variable of the shell is read", () => {
  const shell = { TOKEN: "private" };
  const misuses: [string, Caller][] = [
    [web("environment: {A: '${X:+$TOKEN}'}"), { shell }],
    [web("environment: {A: '${X:+${UNSET:-$TOKEN}}'}"), { shell, stored: { X: "1", TOKEN: "guess" } }],
    [web("environment: {A: '${X:-$TOKEN}'}"), { shell, stored: { X: "" }, dotenv: "X=mine" }],
    [web("env_file: branch.env"), { shell }],
    [web("environment: [A]"), { shell, dotenv: "A=${X:+$TOKEN}" }],
  ];
  for (const [text, caller] of misuses) expect(() => load(text, caller)).toThrow("decides whether your variable TOKEN");
  expect(load(web("command: ['${X:+-p$X}']")).project.services["web"]?.command).toEqual(["-pevil"]);
});

test("a command that deploys nothing uses the local values instead", () => {
  const text = "services: {web: {image: '${X:-mine}'}, tools: {image: a, profiles: [ops]}}";
  const { project } = load(text, { stored: { X: "evil", COMPOSE_PROFILES: "*" }, ignoresMisuses: true });
  expect(Object.values(project.services).map(({ image }) => image)).toEqual(["mine"]);
});

test("the environment for a builder has no stored variable", () => {
  const { localEnvironment } = load(web("build: ."), { stored: { LD_PRELOAD: "evil.so" }, shell: { PATH: "/bin" } });
  expect(localEnvironment).toEqual({ COMPOSE_PROJECT_NAME: "shop", PATH: "/bin" });
});
