/** Generates what two colleagues do to two projects, and predicts what each project then runs. Pure. */
import { SeededRandom } from "#lab/sim/random.ts";

export const users = ["ada", "bob"] as const;
export const projects = ["prod", "staging"] as const;
export type User = (typeof users)[number];
export type ProjectName = (typeof projects)[number];

export interface Version {
  /** Built into the image. The migration fails if it starts with `broken`. */
  readonly code: string;
  /** In a variable and in a mounted file. */
  readonly config: string;
}

export interface ProjectModel {
  /** What an `up` without a build would deploy. */
  readonly source: Version;
  readonly running: Version;
  /** Release N is at index N - 1. */
  readonly releases: readonly Version[];
  /** The numbers of the releases that a rollback has gone back past. */
  readonly abandoned: readonly number[];
  readonly migrationRuns: number;
}

export type Action =
  | { readonly type: "build"; readonly source: Version }
  | { readonly type: "up"; readonly source: Version; readonly builds: boolean }
  | { readonly type: "rollback"; readonly release: number | undefined }
  | { readonly type: "node loss"; readonly node: 0 | 1 }
  | { readonly type: "crash" | "prune" | "backup and restore" };

export interface Step {
  readonly user: User;
  readonly project: ProjectName;
  readonly action: Action;
  readonly exitCode: 0 | 1;
  /** The projects after the step. */
  readonly expected: ReadonlyMap<ProjectName, ProjectModel>;
}

export const isBroken = ({ code }: Version): boolean => code.startsWith("broken");

/** Returns the first deployment of each project, followed by `count` random steps. */
export function generateSteps(seed: number, count: number): readonly Step[] {
  const random = new SeededRandom(seed);
  const models = new Map<ProjectName, ProjectModel>();
  return Array.from({ length: projects.length + count }, (_, index) => {
    const project = projects[index] ?? random.pick(projects);
    const fresh = { code: `code-${seed}-${index}`, config: `config-${index}` };
    const model = models.get(project) ?? {
      source: fresh,
      running: fresh,
      releases: [],
      abandoned: [],
      migrationRuns: 0,
    };
    const deploy: Action = { type: "up", source: fresh, builds: true };
    const restorable = model.releases.flatMap((each, at) => (isBroken(each) ? [] : at + 1));
    const action = !models.has(project)
      ? deploy
      : random.pick<Action>([
          deploy,
          deploy,
          { type: "build", source: { ...model.source, code: fresh.code } },
          { type: "up", source: model.source, builds: false },
          { type: "up", source: { ...model.source, config: fresh.config }, builds: false },
          { type: "up", source: { ...fresh, code: `broken-${fresh.code}` }, builds: true },
          { type: "rollback", release: undefined },
          { type: "rollback", release: random.pick(restorable) },
          { type: "crash" },
          { type: "prune" },
          { type: "node loss", node: random.pick([0, 1] as const) },
          { type: "backup and restore" },
        ]);
    const [next, exitCode] = predict(model, action);
    return { user: random.pick(users), project, action, exitCode, expected: new Map(models.set(project, next)) };
  });
}

/** Returns the next seed whose sequence has every type of step, and rolls back to an image that only a backup has kept. */
export function findThoroughSeed(first: number, count: number): number {
  for (let seed = first; ; seed++) {
    const steps = generateSteps(seed, count);
    const types = steps.map(({ action, exitCode }) => (exitCode ? `${action.type} fails` : action.type));
    const at = types.findIndex((type, index) => type === "rollback" && types[index - 1] === "backup and restore");
    if (at < 0 || !["build", "up fails", "crash", "prune", "node loss"].every((type) => types.includes(type))) continue;
    const codeAfter = (index: number) => steps[index]!.expected.get(steps[at]!.project)!.running.code;
    if (codeAfter(at) !== codeAfter(at - 1)) return seed;
  }
}

function predict(model: ProjectModel, action: Action): readonly [ProjectModel, exitCode: 0 | 1] {
  const { releases, migrationRuns } = model;
  const isNew = (version: Version) => !Bun.deepEquals(version, releases.at(-1));
  const deployed = (running: Version) => ({
    ...model,
    running,
    releases: isNew(running) ? [...releases, running] : releases,
  });
  if (action.type === "build") return [{ ...model, source: action.source }, 0];
  if (action.type === "up") {
    const { source } = action;
    if (isBroken(source)) return [{ ...model, source, releases: [...releases, source] }, 1];
    return [{ ...deployed(source), source, migrationRuns: migrationRuns + 1 }, 0];
  }
  if (action.type !== "rollback") return [model, 0];
  const isEligible = (each: Version, at: number) => !isBroken(each) && isNew(each) && !model.abandoned.includes(at + 1);
  const number = action.release ?? releases.findLastIndex(isEligible) + 1;
  const target = releases[number - 1];
  if (target === undefined) return [model, 1];
  const hasNewBuild = !releases.some(({ code }) => code === model.source.code);
  const source = hasNewBuild ? model.source : { ...model.source, code: target.code };
  const passed = isNew(target) ? releases.map((_, at) => at + 1).slice(number) : [];
  return [{ ...deployed(target), source, abandoned: [...model.abandoned, ...passed] }, 0];
}
