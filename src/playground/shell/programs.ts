/** The commands in every simulated shell. They support the few flags that lessons and common manifests use. */
import { basename, dirname } from "node:path/posix";
import { getKey, lookupTable, parseDuration } from "#lib/base/index.ts";
import { help } from "./help.ts";
import { curl, wget } from "./http-clients.ts";
import type { ShellHost, ShellInvocation, ShellProgram } from "./system.ts";

const sequenceMax = 10_000;

export const shellPrograms = lookupTable<ShellProgram>({
  true: () => 0,
  ":": () => 0,
  false: () => 1,
  set: () => 0,
  help,
  echo: ({ args, out }) => out(args[0] === "-n" ? args.slice(1).join(" ") : `${args.join(" ")}\n`),
  date: ({ out, system }) => out(`${system.now().toUTCString()}\n`),
  hostname: ({ out, system }) => out(`${system.env["HOSTNAME"]}\n`),
  env: printVariables,
  printenv: printVariables,
  cat: (call) => call.out(textOf(call, operands(call.args))),
  ls({ args, out, system }) {
    const [path = "."] = operands(args);
    if (!pathExists(system, path)) throw new Error(`${path}: No such file or directory`);
    out(lines(system.readFile(path) === undefined ? system.listFiles(path) : [path]));
  },
  rm({ args, system }) {
    if (system.removeFile === undefined) throw new Error("use the editor's button to delete a file");
    const isForced = args.some((each) => /^-\w*f/.test(each));
    for (const path of operands(args)) {
      if (path.includes("*") || system.listFiles(path).length > 0)
        throw new Error("this simulated shell removes only single files");
      if (!isForced && !pathExists(system, path)) throw new Error(`${path}: No such file or directory`);
      system.removeFile(path);
    }
  },
  touch({ args, system: { readFile, writeFile } }) {
    for (const path of operands(args)) writeFile(path, readFile(path) ?? "");
  },
  test: (call) => (holds(call, call.args) ? 0 : 1),
  "[": inBrackets,
  "[[": inBrackets,
  expr({ args: [left, operator = "", right], out }) {
    const calculate = operators.get(operator);
    if (calculate === undefined) throw new Error("expected NUMBER OPERATOR NUMBER, such as 1 + 2");
    out(`${calculate(BigInt(Number(left)), BigInt(Number(right)))}\n`);
  },
  async sleep({ args: [text = ""], system }) {
    const ms = text === "infinity" ? Infinity : (parseDuration(text) ?? Number(text) * 1000);
    if (!(ms >= 0)) throw new Error(`invalid number "${text}"`);
    await system.sleep(ms);
  },
  seq({ args, out }) {
    const first = args.length > 1 ? Number(args[0]) : 1;
    const length = Math.min(Number(args.at(-1)) - first + 1, sequenceMax);
    out(lines(Array.from({ length }, (_, index) => String(first + index))));
  },
  grep(call) {
    const [pattern = "", ...paths] = operands(call.args);
    const fold = (text: string) => (call.args.includes("-i") ? text.toLowerCase() : text);
    const found = linesOf(textOf(call, paths)).filter(
      (line) => fold(line).includes(fold(pattern)) !== call.args.includes("-v"),
    );
    if (!call.args.includes("-q")) call.out(lines(found));
    return found.length > 0 ? 0 : 1;
  },
  head: (call) => cutLines(call, (all, count) => all.slice(0, count)),
  async tail(call) {
    if (call.args.includes("-f")) await call.system.sleep(Infinity);
    cutLines(call, (all, count) => all.slice(Math.max(all.length - count, 0)));
  },
  base64({ args, input, out }) {
    if (args.includes("-d") || args.includes("--decode")) out(new TextDecoder().decode(Uint8Array.fromBase64(input)));
    else out(`${new TextEncoder().encode(input).toBase64()}\n`);
  },
  nslookup({ args: [name = ""], out, system }) {
    const address = system.lookup(name);
    out(address ? `Name:    ${name}\nAddress: ${address}\n` : `** server can't find ${name}: NXDOMAIN\n`);
    return address ? 0 : 1;
  },
  curl,
  wget,
});

/** Directories that every image has, although the simulation puts no files in them. */
const standardDirectories = /^(\.|\/(bin|dev|etc|home|proc|root|tmp|usr|var)?)\/?$/;

export const pathExists = ({ listFiles }: Pick<ShellHost, "listFiles">, path: string): boolean =>
  standardDirectories.test(path) || listFiles(dirname(path)).includes(basename(path));

const operators = new Map<string, (a: bigint, b: bigint) => bigint>([
  ["+", (a, b) => a + b],
  ["-", (a, b) => a - b],
  ["*", (a, b) => a * b],
  ["/", (a, b) => a / b],
  ["%", (a, b) => a % b],
]);

const operands = (args: readonly string[]): string[] => args.filter((each) => !each.startsWith("-"));
const lines = (all: readonly string[]): string => all.map((line) => `${line}\n`).join("");
const linesOf = (text: string): string[] => (text === "" ? [] : text.replace(/\n$/, "").split("\n"));

/** Returns the contents of the files, or stdin if there are none. */
function textOf({ input, system }: ShellInvocation, paths: readonly string[]): string {
  const texts = paths.map((path) => {
    const text = system.readFile(path);
    if (text === undefined) throw new Error(`${path}: No such file or directory`);
    return text;
  });
  return paths.length === 0 ? input : texts.join("");
}

function printVariables({ args: [name], out, system: { env } }: ShellInvocation): number {
  if (name === undefined) out(lines(Object.entries(env).map((entry) => entry.join("="))));
  else if (getKey(env, name) === undefined) return 1;
  else out(`${env[name]}\n`);
  return 0;
}

function cutLines(call: ShellInvocation, cut: (all: string[], count: number) => string[]): void {
  const count = call.args.find((each) => /^(-n?)?\d+$/.test(each));
  const paths = operands(call.args).filter((each) => each !== count);
  call.out(lines(cut(linesOf(textOf(call, paths)), Number(count?.replace(/^-n?/, "") ?? 10))));
}

function inBrackets(call: ShellInvocation): number {
  return holds(call, call.args.slice(0, -1)) ? 0 : 1;
}

function holds(call: ShellInvocation, [first = "", second = "", ...rest]: readonly string[]): boolean {
  if (first === "!") return !holds(call, [second, ...rest]);
  if (["-e", "-f", "-r"].includes(first)) return call.system.readFile(second) !== undefined;
  if (first === "-z" || first === "-n") return (second === "") === (first === "-z");
  if (["=", "==", "-eq"].includes(second)) return first === rest[0];
  if (["!=", "-ne"].includes(second)) return first !== rest[0];
  if (second === "") return first !== "";
  throw new Error(`this simulated shell does not support "${second}"`);
}
