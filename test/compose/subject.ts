/** One copy of a generated project, under Docker Compose or kubun, and what a user can observe of it. */
import { mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { run } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";
import type { ComposeEngine } from "./projects.ts";
import { longRunningServices, type ComposeTestStep } from "./steps.ts";

/**
 * Maps facts such as `db state` and `db /named` to their values. Only running services have facts other than `state`
 * and `exit code`.
 */
export type ObservedProjectState = Readonly<Record<string, string | undefined>>;

export interface RebootableComposeEngine extends ComposeEngine {
  /** `env.PORT` is the published port. */
  reboot(): Promise<void>;
}

/** `/data` is the image's `VOLUME`, and `/tmp` is in the writable layer. */
const directories = "/named /anonymous /data /tmp";

const inspection = `echo "instance=$(cat /tmp/instance)"; echo "version=$VERSION"
echo "configuration=$(cat /etc/web.conf)"; echo migrations=$(cat /named/migrations); echo events=$(cat /tmp/events)
for directory in ${directories}; do echo "$directory="$(ls $directory | grep step-); done
for peer; do echo "answer of $peer=$(timeout 2 wget -q -O - $peer)"; done`;

export class ProjectUnderTest {
  /** The output of the last command, for error messages. */
  output = "";
  readonly project: string;
  readonly #engine: RebootableComposeEngine;
  readonly #directory: string;
  /** A power cut stops no container, but a restart of dockerd does. True until no log has events from that time. */
  #hasRebooted = false;

  constructor(engine: RebootableComposeEngine, directory: string) {
    this.project = basename(directory);
    this.#engine = engine;
    this.#directory = directory;
    mkdirSync(directory, { recursive: true });
  }

  /** Returns the exit code of the step's command, or 0 if it has none. */
  async perform(step: ComposeTestStep): Promise<number> {
    this.output = "";
    if (step.type === "command") {
      const first = await this.#compose(...step.words);
      // Only kubun asks before it points a service at a renamed volume.
      const asks = /from the volume (db|renamed) to[^]*--yes/.test(first.stderr);
      const { code, stdout, stderr } = asks ? await this.#compose(...step.words, "--yes") : first;
      this.output = stdout + stderr;
      return code;
    }
    this.#hasRebooted ||= step.type === "reboot";
    if (step.type === "reboot") await this.#engine.reboot();
    else if (step.type === "crash") await this.#crash(step.service);
    else for (const [name, text] of Object.entries(step.files)) writeFileSync(join(this.#directory, name), text);
    return 0;
  }

  /** Returns undefined while a container is on its way to another state. */
  async observe(): Promise<ObservedProjectState | undefined> {
    const rows = await this.#list();
    const isChanging = ({ Service, State, Health }: Row) =>
      State === "restarting" || Health === "starting" || (Service === "migrate" && State === "running");
    if (rows.some(isChanging) || new Set(rows.map(({ Service }) => Service)).size < rows.length) return undefined;
    const running = rows.filter(({ State }) => State === "running").map(({ Service }) => Service);
    const observed: Record<string, string> = {};
    for (const { Service, State, Health, ExitCode } of rows) {
      observed[`${Service} state`] = State === "running" ? `running ${Health}`.trim() : State;
      if (State === "exited") observed[`${Service} exit code`] = String(ExitCode);
    }
    for (const service of running) {
      const { code, stdout } = await this.#shell(service, inspection, ...running);
      if (code !== 0 || stdout.startsWith("instance=\n")) return undefined;
      for (const [, key, value] of stdout.matchAll(/^(.*?)=(.*)$/gm)) observed[`${service} ${key}`] = value!;
    }
    const events = running.flatMap((service) => eventsOf(service, observed[`${service} events`]));
    const orderOf = (...services: readonly string[]): string =>
      events
        .filter(({ service }) => !this.#hasRebooted && services.includes(service))
        .toSorted((a, b) => a.seconds - b.seconds)
        .map(({ service, verb }) => `${service} ${verb}`)
        .join(", ");
    for (const service of running) observed[`${service} events`] = orderOf(service);
    if (running.includes("web")) observed["web order"] = orderOf("web", "db");
    const url = `http://127.0.0.1:${this.#engine.env["PORT"]}/`;
    observed["web published"] = (await run(["curl", "-fs", "-m", "1", "--noproxy", "*", url])).stdout.trim();
    return observed;
  }

  /** Writes a file into each directory of the running services, and empties their event logs. */
  async mark(name: string, observed: ObservedProjectState): Promise<void> {
    const script = `for directory in ${directories}; do [ ! -d $directory ] || touch $directory/${name}; done
: > /tmp/events`;
    this.#hasRebooted &&= !longRunningServices.every(
      (each) => observed[`${each} instance`] || !observed[`${each} state`],
    );
    for (const service of longRunningServices.filter((each) => observed[`${each} instance`])) {
      const { code, stderr } = await this.#shell(service, script);
      if (code !== 0) throw new Error(`cannot write to ${service}: ${stderr}`);
    }
  }

  /** Removes the marks from the service's writable layer. */
  async unmark(service: string): Promise<void> {
    await this.#shell(service, "rm -f /tmp/step-*");
  }

  async #crash(service: string): Promise<void> {
    const instance = () => this.#shell(service, "cat /tmp/instance");
    const before = await instance();
    if (before.code !== 0) return;
    await this.#shell(service, "kill -USR1 1");
    await eventually(`${service} exits`, async () => {
      if ((await this.#list()).some(({ Service, State }) => Service === service && State !== "running")) return true;
      const now = await instance();
      return now.code === 0 && now.stdout !== before.stdout;
    });
  }

  async #list(): Promise<readonly Row[]> {
    const { code, stdout, stderr } = await this.#withoutFiles("ps", "-a", "--format", "json");
    if (code !== 0) throw new Error(stderr);
    return stdout.split("\n").flatMap((line) => (line ? [JSON.parse(line) as Row] : []));
  }

  #shell(service: string, script: string, ...words: readonly string[]) {
    return this.#withoutFiles("exec", "-T", service, "sh", "-c", script, "sh", ...words);
  }

  /** This reaches orphans too. */
  #withoutFiles(...words: readonly string[]) {
    return run([...this.#engine.command, "-p", this.project, ...words], {
      cwd: "/",
      env: this.#engine.env,
      timeoutMs: 30_000,
    });
  }

  #compose(...words: readonly string[]) {
    return run([...this.#engine.command, ...words], { cwd: this.#directory, env: this.#engine.env, timeoutMs: 90_000 });
  }
}

const eventsOf = (service: string, log = "") =>
  Array.from(log.matchAll(/(\w+)@(\S+)/g), ([, verb, seconds]) => ({ service, verb, seconds: Number(seconds) }));

interface Row {
  readonly Service: string;
  readonly State: string;
  readonly Health: string;
  readonly ExitCode: number | null;
}
