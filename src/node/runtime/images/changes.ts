/** The Dockerfile instructions that `docker import --change` takes, applied to the configuration of an image. */
import { lookupTable } from "#lib/base/index.ts";
import { defaultPath } from "#lib/linux/index.ts";

/** The `config` field of an OCI image configuration. */
export interface RunConfig {
  readonly Entrypoint?: readonly string[];
  readonly Cmd?: readonly string[];
  readonly Env?: readonly string[];
  readonly User?: string;
  readonly WorkingDir?: string;
  readonly StopSignal?: string;
  readonly Labels?: Readonly<Record<string, string>>;
  readonly ExposedPorts?: Readonly<Record<string, object>>;
  readonly Volumes?: Readonly<Record<string, object>>;
}

type Instruction = (rest: string, config: RunConfig) => RunConfig;

/** An invalid instruction. */
class ChangeError extends Error {}

const instructions = lookupTable<Instruction>({
  CMD: (rest) => ({ Cmd: commandOf(rest) }),
  ENTRYPOINT: (rest) => ({ Entrypoint: commandOf(rest) }),
  ENV(rest, config) {
    const variables = new Map([...variablesOf(config), ...pairsOf(rest, config)]);
    return { Env: [...variables].map(([name, value]) => `${name}=${value}`) };
  },
  EXPOSE: (rest, config) => ({ ExposedPorts: setOf(config.ExposedPorts, wordsOf(rest, config).map(portOf)) }),
  LABEL: (rest, config) => ({ Labels: { ...config.Labels, ...Object.fromEntries(pairsOf(rest, config)) } }),
  STOPSIGNAL(rest, config) {
    const signal = oneWordOf(rest, config);
    if (/^([A-Z][A-Z0-9+-]+|\d{1,2})$/i.test(signal)) return { StopSignal: signal };
    throw new ChangeError("expected a signal such as SIGINT");
  },
  USER: (rest, config) => ({ User: oneWordOf(rest, config) }),
  VOLUME: (rest, config) => ({ Volumes: setOf(config.Volumes, jsonListOf(rest) ?? wordsOf(rest, config)) }),
  WORKDIR(rest, config) {
    const path = wordsOf(rest, config).join(" ");
    return { WorkingDir: path.startsWith("/") ? path : `${(config.WorkingDir ?? "").replace(/\/$/, "")}/${path}` };
  },
});

/** Applies changes, each with one instruction per line. Throws an error that quotes the invalid line. */
export function applyDockerfileChanges(changes: readonly string[]): RunConfig {
  const lines = changes.flatMap((change) => change.replaceAll("\\\n", "").split("\n"));
  return lines.filter((line) => line.trim() !== "").reduce(applyLine, {});
}

function applyLine(config: RunConfig, line: string): RunConfig {
  const [, word = "", rest = ""] = /^\s*(\S+)\s*(.*?)\s*$/s.exec(line) ?? [];
  const name = word.toUpperCase();
  try {
    if (!Object.hasOwn(instructions, name)) throw new ChangeError(`use one of ${Object.keys(instructions).join(", ")}`);
    if (rest === "") throw new ChangeError(`${name} needs a value`);
    return { ...config, ...instructions[name]!(rest, config) };
  } catch (error) {
    if (!(error instanceof ChangeError)) throw error;
    throw new Error(`--change ${JSON.stringify(line)}: ${error.message}`, { cause: error });
  }
}

/** Rejects a malformed list. Docker would treat such a list as a shell command, which fails only at run time. */
function commandOf(rest: string): readonly string[] {
  const list = jsonListOf(rest);
  if (list === undefined && /^\[\s*["']/.test(rest)) throw new ChangeError('write a list as JSON: ["program", "word"]');
  return list ?? ["/bin/sh", "-c", rest];
}

function jsonListOf(text: string): readonly string[] | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return Array.isArray(value) && value.every((each) => typeof each === "string") ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Parses `a=1 b="two words"`, or the older form `a all the rest`. */
function pairsOf(rest: string, config: RunConfig): readonly (readonly [string, string])[] {
  const words = wordsOf(rest, config);
  const [first = "", ...others] = words;
  if (!first.includes("=") && others.length > 0) return [[first, others.join(" ")]];
  if (words.some((word) => word.indexOf("=") < 1)) throw new ChangeError("expected name=value");
  return words.map(splitPair);
}

function splitPair(text: string): readonly [string, string] {
  const equals = text.indexOf("=");
  return [text.slice(0, equals), text.slice(equals + 1)];
}

const variablesOf = ({ Env = [] }: RunConfig): ReadonlyMap<string, string> => new Map(Env.map(splitPair));

/** Splits as a shell does: with quotes, backslashes, `$NAME` and `${NAME}`. */
function wordsOf(text: string, config: RunConfig): readonly string[] {
  const variables = new Map([["PATH", defaultPath], ...variablesOf(config)]);
  const expand = (part: string) =>
    part.replace(
      /\\(.)|\$\{(\w+)\}|\$(\w+)/gs,
      (_, plain, braced, bare) => plain ?? variables.get(braced ?? bare) ?? "",
    );
  const piece = /'([^']*)'|"((?:\\.|[^"\\])*)"|((?:\\.|[^\s"'\\])+)/gs;
  const word = new RegExp(`(?:${piece.source})+`, "gs");
  if (text.replace(word, "").trim() !== "") throw new ChangeError("a quote is not closed");
  return (text.match(word) ?? []).map((each) =>
    each.replace(piece, (_, single, double, bare) => single ?? expand(double ?? bare)),
  );
}

function oneWordOf(rest: string, config: RunConfig): string {
  const [word, ...more] = wordsOf(rest, config);
  if (word === undefined || more.length > 0) throw new ChangeError("expected exactly one value");
  return word;
}

function portOf(word: string): string {
  const [, port, protocol = "tcp"] = /^(\d{1,5})(?:\/(tcp|udp|sctp))?$/i.exec(word) ?? [];
  if (port === undefined || Number(port) > 65_535) throw new ChangeError("expected ports such as 80 or 53/udp");
  return `${port}/${protocol.toLowerCase()}`;
}

function setOf(before: Readonly<Record<string, object>> | undefined, names: readonly string[]) {
  return { ...before, ...Object.fromEntries(names.map((name) => [name, {}])) };
}
