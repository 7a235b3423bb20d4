/** The simulated curl and wget. Both warn about a flag that they do not simulate. */
import { captureStdout } from "./shell.ts";
import type { ShellInvocation } from "./system.ts";

/** Each entry lists the spellings of one flag, and ends with `=` if the flag takes a value. */
type FlagSyntax = readonly string[];

const curlFlags: FlagSyntax = [
  "-X --request =",
  "-H --header =",
  "-d --data =",
  "--data-binary =",
  "-o --output =",
  "-w --write-out =",
  "-f --fail",
  "-i --include",
  "-I --head",
  // These have no effect in the simulation.
  "-s --silent -S --show-error -k --insecure -L --location -N --no-buffer",
  "-m --max-time --connect-timeout =",
];

const wgetFlags: FlagSyntax = [
  "--header =",
  "-O --output-document =",
  "--spider",
  // These have no effect in the simulation.
  "-q --quiet",
  "-T --timeout -t --tries =",
];

export async function curl(call: ShellInvocation): Promise<void> {
  const { url, flags } = parseArguments(call, curlFlags);
  const body = bodyOf(call, flags);
  const defaultMethod = body === undefined ? "GET" : "POST";
  const method = flags.get("-X") ?? (flags.has("-I") ? "HEAD" : defaultMethod);

  const headers = headersOf(flags.getAll("-H"));
  if (!headers.has("user-agent")) headers.set("user-agent", "curl/8");
  if (body !== undefined && !headers.has("content-type"))
    headers.set("content-type", "application/x-www-form-urlencoded");

  const response = await call.system.fetch(url, { method, headers, body });
  if (flags.has("-f")) requireSuccess(response);
  if (flags.has("-i") || flags.has("-I")) {
    const lines = [...response.headers].map(([name, value]) => `${name}: ${value}\n`);
    call.out(`HTTP/1.1 ${response.status}\n${lines.join("")}\n`);
  }
  await saveBody(call, response, flags.has("-I") ? "/dev/null" : flags.get("-o"));

  const summary = flags.get("-w");
  if (summary) call.out(summary.replaceAll("%{http_code}", String(response.status)).replaceAll("\\n", "\n"));
}

/** Unlike the real wget, it prints the body by default. */
export async function wget(call: ShellInvocation): Promise<void> {
  const { url, flags } = parseArguments(call, wgetFlags);
  const response = await call.system.fetch(url, { method: "GET", headers: headersOf(flags.getAll("--header")) });
  requireSuccess(response);
  await saveBody(call, response, flags.has("--spider") ? "/dev/null" : flags.get("-O"));
}

/** Returns the flags under their first spelling. Accepts `-sf`, `-XPUT` and `--timeout=2`. */
function parseArguments({ args, error }: ShellInvocation, syntax: FlagSyntax): { url: URL; flags: URLSearchParams } {
  const flags = new URLSearchParams();
  const words = [...args];
  let target: string | undefined;

  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const [, flag, attached] = /^(--[^=]+|-[^-])=?(.*)/s.exec(word) ?? [];
    if (flag === undefined) {
      target = word;
      continue;
    }

    const [name, ...rest] = syntax.map((each) => each.split(" ")).find((each) => each.includes(flag)) ?? [];
    const takesValue = rest.includes("=");
    if (name === undefined) error(`Warning: ${flag} is not simulated, and is ignored\n`);
    else flags.append(name, takesValue ? attached || (words.shift() ?? "") : "");
    if (attached && !takesValue && flag.length === 2) words.unshift(`-${attached}`);
  }

  if (target === undefined) throw new Error("specify a URL, such as http://web");
  return { url: new URL(/^https?:\/\//.test(target) ? target : `http://${target}`), flags };
}

const headersOf = (lines: readonly string[]): Headers =>
  new Headers(lines.map((line) => line.split(/: *(.*)/, 2) as [string, string]));

function bodyOf({ input, system }: ShellInvocation, flags: URLSearchParams): string | undefined {
  const data = flags.get("--data-binary") ?? flags.get("-d") ?? undefined;
  if (!data?.startsWith("@")) return data;

  const path = data.slice(1);
  const text = path === "-" ? input : system.readFile(path);
  if (text === undefined) throw new Error(`${path}: No such file or directory`);
  // As in the real curl, `-d @FILE` removes line breaks, which breaks YAML.
  return flags.has("--data-binary") ? text : text.replace(/[\r\n]/g, "");
}

function requireSuccess({ ok, status }: Response): void {
  if (!ok) throw new Error(`the server returned status ${status}`);
}

/** Without a path, prints the body as it arrives, so that a watch shows each event. */
async function saveBody({ out, system }: ShellInvocation, response: Response, path: string | null): Promise<void> {
  if (path === "/dev/null") return response.body?.cancel();

  const pipeTo = async (write: (text: string) => void) =>
    response.body
      ?.pipeThrough(new TextDecoderStream())
      .pipeTo(new WritableStream({ write }), { signal: system.signal });
  if (path === null || path === "-") await pipeTo(out);
  else system.writeFile(path, await captureStdout(pipeTo));
}
