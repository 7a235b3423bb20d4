/**
 * Runs command lines in this process, and compares a transcript with `__snapshots__`. After an intended change, run
 * `bun test --update-snapshots FILE` and read the diff.
 *
 *     $ command line      | standard output      ! standard error      ? question and answer
 *     ~ progress          > write or call        = exit code, and simulated time
 */
import { expect, setSystemTime, spyOn, test } from "bun:test";
import { mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as app from "#app/index.ts";
import { AgentCommand } from "#cli/program/command.ts";
import { runProgram } from "#cli/program/root.ts";
import type { Io } from "#cli/terminal/io.ts";
import * as progress from "#cli/terminal/progress.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { nodeComposition } from "#cmd/agent/composition.ts";
import type { Clock } from "#lib/base/index.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { establishCrd } from "../apiserver/establish.ts";
import { admin, startServer, type TestServer } from "../apiserver/harness.ts";
import { type Replies, resultOf, scriptedExports, synchronousExports, unrecordedExports } from "./surroundings.ts";

export const nowMs = Date.parse("2030-01-10T12:00:00Z");
export const hoursAgo = (hours: number) => new Date(nowMs - hours * 3_600_000).toISOString().replace(".000", "");

interface Scene {
  /** The default data directory, which is `$DIR` in command lines and transcripts. */
  readonly directory: string;
  readonly lines: string[];
  readonly cleanup: AsyncDisposableStack;
  replies: Record<string, unknown>;
  elapsedMs: number;
  interruption: AbortController;
  api?: Promise<TestServer>;
}

let scene: Scene;
let isPlaying = false;

export function transcript(title: string, play: () => Promise<void>): void {
  test(title, async () => {
    // When that one ends, it restores the real `uninstall` and `resetNode`.
    if (isPlaying) throw new Error("a transcript that has timed out is still running");
    await using cleanup = new AsyncDisposableStack();
    isPlaying = true;
    cleanup.defer(() => {
      isPlaying = false;
    });

    const directory = realpathSync(testDirectory());
    scene = { directory, cleanup, lines: [], replies: {}, elapsedMs: 0, interruption: new AbortController() };
    setSystemTime(nowMs);
    cleanup.defer(() => void setSystemTime());
    scriptSurroundings();

    await play();

    const text = withoutRandomness(scene.lines.join("\n"));
    expect(text).not.toContain("This is a bug in kubun");
    expect(`${text}\n`).toMatchSnapshot();
  });
}

/** Records the help of these commands and of their subcommands. */
export function helpTranscript(...paths: string[]): void {
  transcript("help explains each command", async () => {
    for (const listed of paths) {
      for (const command of commandsBelow(await createProgram(bufferIo().io, listed.split(" ")))) {
        const path = command.path().replace("agent ", "");
        if (!path.startsWith(listed)) continue;
        note(`${command.summary()} (${command.effect ?? "group"})`);
        await run(`${path} --help`);
      }
    }
  });
}

export const commandsBelow = ({ commands }: AgentCommand): readonly AgentCommand[] =>
  commands.filter((each) => each instanceof AgentCommand).flatMap((each) => [each, ...commandsBelow(each)]);

/** Keeps help independent of the terminal in which the tests run. */
export function withFixedWidth(program: AgentCommand): AgentCommand {
  for (const command of [program, ...commandsBelow(program)]) command.configureOutput({ getOutHelpWidth: () => 80 });
  return program;
}

interface Circumstances {
  /** What the user types. Without this, there is no terminal. */
  readonly answers?: readonly string[];
  /** What the cluster does: one step each time that the command sleeps. */
  readonly meanwhile?: readonly (() => unknown)[];
  readonly io?: Partial<Io>;
}

export const wordsOf = (line: string): readonly string[] =>
  (line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? []).map((word) => word.replaceAll(/(['"])(.*?)\1/g, "$2"));

/** Runs a command line. The replies apply only to this run. */
export function run(line: string, given: Replies & Circumstances = {}): Promise<void> {
  const words = wordsOf(line).map((word) => word.replace("$DIR", scene.directory));
  return runAction(
    `agent ${line}`,
    async (io) => runProgram(io, withFixedWidth(await createProgram(io, words)), words),
    given,
  );
}

/** Runs a part of a command, which returns the exit code. */
export async function runAction(
  title: string,
  action: (io: Io) => Promise<number>,
  { answers, meanwhile = [], io: own, ...replies }: Replies & Circumstances = {},
): Promise<void> {
  const { replies: usual, elapsedMs: startedMs } = scene;
  reply(replies);
  scene.interruption = new AbortController();
  scene.lines.push(`\n$ ${title}`);

  const unread = [...(answers ?? [])];
  const { io } = bufferIo({
    out: (text) => record("|", /^[[{]\n/.test(text) ? `${compact(JSON.parse(text))}\n` : text),
    error: (text) => record("!", text),
    canAsk: answers !== undefined,
    async ask(question) {
      record("?", question + unread[0]);
      return unread.shift() ?? "";
    },
    signal: scene.interruption.signal,
    clock: hurriedClock([...meanwhile]),
    connect,
    detach: () => recordCall("detach"),
    ...own,
  });
  const code = await action(io);

  record("=", scene.elapsedMs > startedMs ? `${code} after ${(scene.elapsedMs - startedMs) / 1000} s` : `${code}`);
  scene.replies = usual;
}

/** Runs `command` once with each of the endings. */
export async function runEach(command: string, endings: readonly string[], given?: Replies & Circumstances) {
  for (const ending of endings) await run(`${command} ${ending}`.trim(), given);
}

export const dryRuns = ["--dry-run", "--dry-run -o json"];
export const formats = ["", "-o json"];

/** Sets replies for the rest of the transcript. */
export function reply(replies: Replies): void {
  scene.replies = { ...scene.replies, ...replies };
}

/** A reply during which the user presses Ctrl-C. */
export function ctrlC(): never {
  record("?", "^C");
  scene.interruption.abort();
  throw new Error("aborted");
}

export const note = (text: string): void => void scene.lines.push(`\n# ${text}`);
export const recordCall = (name: string, ...input: unknown[]) => record(">", [name, ...input.map(compact)].join(" "));
export const pathOf = (name: string): string => join(scene.directory, name);

export function writeFile(name: string, content: string | Uint8Array = ""): string {
  mkdirSync(dirname(pathOf(name)), { recursive: true });
  writeFileSync(pathOf(name), content);
  return pathOf(name);
}

/** Replaces a function until the transcript ends. */
export function replace<Owner extends object>(owner: Owner, name: keyof Owner, fake: (...input: never[]) => unknown) {
  const spy = spyOn(owner as Record<string, typeof fake>, name as string).mockImplementation(fake);
  scene.cleanup.defer(() => spy.mockRestore());
}

/** Sets or unsets an environment variable until the transcript ends. */
export function setVariable(name: string, value?: string): void {
  const set = (to: string | undefined) => {
    if (to === undefined) delete process.env[name];
    else process.env[name] = to;
  };
  scene.cleanup.adopt(process.env[name], set);
  set(value);
}

/** For commands that do not use `io.clock`. */
export function hurryGlobalClock(): void {
  replace(performance, "now", () => 1_000_000 + scene.elapsedMs);
  replace(Bun, "sleep", async () => passTime());
}

/** Keeps `agent up` from taking over this process. Returns a function that sends it a signal. */
export function scriptProcess(): (signal: string) => void {
  const handlers = new Map<string, () => void>();
  hurryGlobalClock();
  scene.cleanup.adopt(process.argv, (argv) => {
    process.argv = argv;
  });
  process.argv = ["bun", "agent", "join", "m1", "--token", "secret"];
  replace(process, "on", (signal: string, handler: () => void) => handlers.set(signal, handler));
  replace(process, "exit", (code) => recordCall("exit", code));
  replace(process, "execve", (path, argv: string[]) => recordCall("execve", path, argv.slice(1)));
  return (signal) => handlers.get(signal)?.();
}

/** Starts the transcript's API server on first use. It has no controllers. */
export function apiServer(): Promise<TestServer> {
  return (scene.api ??= startServer().then(async (api) => {
    scene.cleanup.use(api);
    const kinds = [
      "backups",
      "backupschedules",
      "backuprules",
      "damagedrepositories",
      "restores",
      "volumemoves",
      "localvolumeinventories",
    ];
    await Promise.all(kinds.map((plural) => establishCrd(api, `${plural}.kubun.dev`)));
    await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "default" } });
    return api;
  }));
}

function scriptSurroundings(): void {
  for (const name of Object.keys(process.env)) if (/^(AWS_|RESTIC_|SUDO_|KUBUN_TOKEN)/.test(name)) setVariable(name);
  setVariable("KUBECONFIG", pathOf("kubeconfig"));
  replace(app, "defaultDataDirectory", () => scene.directory);
  replace(app, "startCommandOf", (directory: string) => `agent up --data-dir ${directory}`);
  replace(nodeComposition, "checkConfig", async () => recordCall("checkConfig"));
  reply({
    resolveConfig: ({ dataDir = scene.directory, nodeName = "m1", ...rest }) => ({
      dataDirectory: dataDir,
      nodeName,
      ...rest,
    }),
  });

  for (const { module, names } of scriptedExports) {
    for (const name of names) {
      const fake = (...input: unknown[]) => {
        if (!unrecordedExports.has(name)) recordCall(name, ...input);
        return resultOf(scene.replies[name], input);
      };
      replace<Record<string, unknown>>(
        module,
        name,
        synchronousExports.has(name) ? fake : async (...input) => fake(...input),
      );
    }
  }
  replace(app, "callAdminSocket", async ({ dataDirectory }: app.AdminTarget, method: string, ...input: unknown[]) => {
    recordCall(`${dataDirectory}/agent.sock ${method}`, ...input);
    return resultOf(scene.replies[method], input);
  });
  replace(progress, "withProgress", async (io: Io, text: string, work: (shown: progress.Progress) => unknown) => {
    if (text !== `waiting for ${server}`) record("~", `${text} …`);
    return work({ ...io, update: (next) => record("~", `${next} …`) });
  });
}

const server = "https://api.test";

const connect: Io["connect"] = async ({ kubeconfig = "" }) => ({
  server,
  kubeconfig,
  credentials: {},
  namespace: undefined,
  userAgent: "test",
  openSocket: () => Promise.reject(new Error("no kubelet in this test")),
  async transport(request) {
    request.signal.throwIfAborted();
    const { pathname, search } = new URL(request.url);
    const route = `${request.method} ${pathname}`;
    const body = await request.clone().text();
    const shown = body.startsWith("{") ? compact(JSON.parse(body)) : body;
    const isLongRepetition = shown.length > 500 && scene.lines.some((line) => line.includes(shown));
    if (request.method !== "GET" && !pathname.endsWith("/subjectaccessreviews"))
      record(">", `${route}${search} ${isLongRepetition ? "(as above)" : shown}${kubeconfig && ` with ${kubeconfig}`}`);

    const result = await resultOf(scene.replies[route], [request]);
    if (result === undefined) return (await apiServer()).server.handle(request, admin);
    return result instanceof Response ? result : Response.json(result);
  },
});

/** Each pause between two polls ends at once, and counts as five seconds. Longer timers never fire. */
const hurriedClock = (steps: (() => unknown)[]): Clock => ({
  now: () => nowMs,
  monotonicMs: () => 1_000_000 + scene.elapsedMs,
  after(delayMs, callback) {
    if (delayMs <= 500) {
      passTime();
      void Promise.resolve(steps.shift()?.()).finally(callback);
    }
    return () => undefined;
  },
});

function passTime(): void {
  scene.elapsedMs += 5_000;
  if (scene.elapsedMs > 1_800_000) throw new RangeError("the command waits forever");
}

function record(mark: string, text: string): void {
  for (const line of text.match(/.*\n|.+/g) ?? []) {
    const isUnterminated = "|!".includes(mark) && !line.endsWith("\n");
    const entry = `${mark} ${line}${isUnterminated ? "(no newline)" : ""}`.trimEnd();
    const isRepeatedPoll =
      [entry, scene.lines.at(-1) ?? ""].every((each) => /^~|agent\.sock/.test(each)) &&
      scene.lines.slice(-2).includes(entry);
    if (!isRepeatedPoll) scene.lines.push(entry);
  }
}

const noise = new Set([
  "managedFields",
  "resourceVersion",
  "creationTimestamp",
  "generation",
  "apiVersion",
  "signal",
  "composition",
  "cleanup",
  "world",
  "stopped",
  "ownKey",
]);

/** Returns one line of JSON without noise and empty lists. */
const compact = (value: unknown): string =>
  JSON.stringify(value, (key, each) =>
    noise.has(key) || (key && Array.isArray(each) && each.length === 0) ? undefined : each,
  );

const withoutRandomness = (text: string): string =>
  text
    .replaceAll(scene.directory, "$DIR")
    .replaceAll(app.architecture, "<this architecture>")
    .replaceAll(/kubun \S+ \(Kubernetes v?[\d.]+\)/g, "kubun <version>")
    .replaceAll(/\b[\da-f]{4}(-[\da-f]{4}){7}\b/g, "<password>")
    .replaceAll(/(?<="password":")[\w+/=]{52,}/g, "<password>")
    .replaceAll(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "<uid>")
    .replaceAll(/(?<=(restore|volume-transfer|120000)-)[a-z\d]{5}\b|(?<=pv-\w+[.-])[\da-f]{8}\b/g, "<random>")
    .replaceAll(/"[^"]*\/(kubun-(?:upgrade|image|restore)-)\w+/g, '"$TMP/$1<random>')
    .replaceAll(/(?<="(key|publicKey)":")[^"]{80,}/g, "<key>");
