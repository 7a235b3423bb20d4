/** Generates what a user does to a Compose project over its life. Pure. */
import { SeededRandom } from "#lab/sim/random.ts";

export type ComposeTestStep =
  /** Changes the files, without running a command. */
  | { readonly type: "edit"; readonly what: string; readonly files: ProjectFiles }
  | { readonly type: "command"; readonly words: readonly string[] }
  /** The service's main process exits with 3. */
  | { readonly type: "crash"; readonly service: string }
  | { readonly type: "reboot" };

export type ProjectFiles = Readonly<Record<string, string>>;

interface Settings {
  readonly versions: Readonly<Record<string, number>>;
  readonly configuration: number;
  readonly volume: string;
  readonly hasAnonymousVolume: boolean;
  readonly hasWorker: boolean;
  readonly hasTypo: boolean;
}

/** The services that keep running. */
export const longRunningServices = ["web", "db", "cache", "worker"] as const;

const initial: Settings = {
  versions: { web: 1, db: 1, cache: 1, worker: 1, migrate: 1 },
  configuration: 1,
  volume: "db",
  hasAnonymousVolume: true,
  hasWorker: true,
  hasTypo: false,
};

/** Returns the initial files and `up`, followed by `count` random steps. */
export function generateSteps(seed: number, count: number): readonly ComposeTestStep[] {
  const random = new SeededRandom(seed);
  const command = (...words: readonly string[]): ComposeTestStep => ({ type: "command", words });
  const some = () => (random.chance(0.5) ? [] : [random.pick(longRunningServices)]);
  const up = () => {
    const flags = [[], [], [], ["--remove-orphans"], ["--force-recreate"], ["--no-recreate"], ["-V"], ["-t", "5"]];
    return command(
      "up",
      "-d",
      ...random.pick(flags),
      ...(random.chance(0.25) ? [random.pick(longRunningServices)] : []),
    );
  };
  const others: readonly (() => ComposeTestStep)[] = [
    up,
    () => command("restart", ...some()),
    () => command("restart", ...some()),
    () => command("stop", ...some()),
    () => command("start", ...some()),
    () => command("kill", random.pick(longRunningServices)),
    () => command("rm", "-f", ...random.pick([[], ["-s"], ["-s", "-v"]]), random.pick(longRunningServices)),
    () => command("down", ...random.pick([[], ["--remove-orphans"]])),
    () => command("down", "-v"),
    () => ({ type: "crash", service: random.pick(longRunningServices) }),
    () => ({ type: "reboot" }),
  ];
  let settings = initial;
  const steps: ComposeTestStep[] = [
    { type: "edit", what: "create the project", files: filesOf(settings) },
    command("up", "-d"),
  ];
  while (steps.length < count + 2) {
    const last = steps.at(-1)!;
    const verb = last.type === "command" ? last.words[0]! : last.type;
    // Most steps would do nothing to a project that is down.
    if (["edit", "down", "rm"].includes(verb) && random.chance(0.7)) steps.push(up());
    else if (["stop", "kill", "crash"].includes(verb) && random.chance(0.5)) steps.push(command("start", ...some()));
    else if (settings.hasTypo || random.chance(0.25)) {
      const change = changeOf(settings, random);
      settings = { ...settings, ...change };
      steps.push({ type: "edit", what: JSON.stringify(change), files: filesOf(settings) });
    } else steps.push(random.pick(others)());
  }
  return steps;
}

function changeOf(settings: Settings, random: SeededRandom): Partial<Settings> {
  const { versions, configuration, volume, hasAnonymousVolume, hasWorker, hasTypo } = settings;
  if (hasTypo) return { hasTypo: false };
  const updated = (name: string) => ({ versions: { ...versions, [name]: versions[name]! + 1 } });
  return random.pick<Partial<Settings>>([
    ...Object.keys(versions).map(updated),
    { configuration: configuration + 1 },
    { configuration: configuration + 1 },
    { volume: volume === "db" ? "renamed" : "db" },
    { hasAnonymousVolume: !hasAnonymousVolume },
    { hasWorker: !hasWorker },
    { hasWorker: !hasWorker },
    { hasTypo: true },
  ]);
}

function filesOf({ versions, configuration, volume, hasAnonymousVolume, hasWorker, hasTypo }: Settings): ProjectFiles {
  const server = (name: string, more: object) => ({
    image: "server:1",
    environment: { VERSION: `${name}-${versions[name]}` },
    ...more,
  });
  const healthcheck = { test: "wget -q -O /dev/null 127.0.0.1", interval: "1s", retries: 30 };
  const services = {
    web: server("web", {
      restart: "always",
      ports: ["${PORT}:80"],
      volumes: ["./web.conf:/etc/web.conf:ro"],
      depends_on: { db: { condition: "service_healthy" }, migrate: { condition: "service_completed_successfully" } },
    }),
    db: server("db", {
      restart: "unless-stopped",
      healthcheck,
      volumes: [`${volume}:/named`, ...(hasAnonymousVolume ? ["/anonymous"] : [])],
    }),
    migrate: server("migrate", {
      command: ["sh", "-c", "echo $$VERSION >> /named/migrations"],
      volumes: [`${volume}:/named`],
      depends_on: ["db"],
    }),
    cache: server("cache", { image: hasTypo ? "127.0.0.1:1/typo" : "stateful:1" }),
    ...(hasWorker && { worker: server("worker", { restart: "on-failure", depends_on: ["cache"] }) }),
  };
  return {
    "compose.yaml": JSON.stringify({ services, volumes: { [volume]: null } }, null, 1),
    "web.conf": `configuration ${configuration}\n`,
  };
}

export function describeStep(step: ComposeTestStep): string {
  if (step.type === "edit") return `edit ${step.what}`;
  return step.type === "command" ? step.words.join(" ") : step.type === "crash" ? `crash ${step.service}` : "reboot";
}
