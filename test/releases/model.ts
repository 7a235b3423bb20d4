/** Generates what two colleagues do to two projects, and predicts what each project then runs. Pure. */
import { SeededRandom } from "#lab/sim/random.ts";

export const users = ["ada", "bob"] as const;
export const projects = ["prod", "staging"] as const;
export type User = (typeof users)[number];
export type ProjectName = (typeof projects)[number];

export interface Version {
  /** Built into the image. With `broken` the migration fails, and with `unhealthy` the health check of `web`. */
  readonly code: string;
  /** In a variable and in a mounted file. */
  readonly config: string;
  /** The name of the service that has the volume. */
  readonly database: "db" | "postgres";
  /** Whether the route needs a password. */
  readonly isProtected: boolean;
}

interface History<T> {
  readonly running: T;
  /** Release N is at index N - 1. */
  readonly releases: readonly T[];
  /** The numbers of the releases that a rollback has gone back past. */
  readonly abandoned: readonly number[];
}

export interface ProjectModel extends History<Version> {
  /** What an `up` without a build would deploy. */
  readonly source: Version;
  /** Whether the variable of `web` was changed with kubectl. */
  readonly isEdited: boolean;
  readonly migrationRuns: number;
  /** By `Version.code`, the subject of the commit that its image was built from. */
  readonly subjects: Readonly<Record<string, string>>;
  /** The variable of the application that `agent deploy` runs in the project's namespace. */
  readonly tool: History<string>;
}

export type Action =
  | { readonly type: "build"; readonly source: Version }
  /** `up` must refuse to run without the flag `consent`. */
  | { readonly type: "up"; readonly source: Version; readonly builds: boolean; readonly consent?: string | undefined }
  | { readonly type: "rollback"; readonly release: number | undefined }
  | { readonly type: "deploy"; readonly value: string }
  | { readonly type: "node loss"; readonly node: 0 | 1 }
  | { readonly type: "edit" | "deploy rollback" | "crash" | "prune" | "backup and restore" };

export interface Step {
  readonly user: User;
  readonly project: ProjectName;
  readonly action: Action;
  readonly exitCode: 0 | 1;
  /** The projects after the step. */
  readonly expected: ReadonlyMap<ProjectName, ProjectModel>;
}

export const isRejected = ({ code }: Version): boolean => /^(broken|unhealthy)/.test(code);

export const subjectOf = ({ code, config }: Version): string => `${code} ${config}`;

/** `fresh` has new code and configuration. */
type Move = (model: ProjectModel, fresh: Version, random: SeededRandom) => Action;

const update: Move = (_, source) => ({ type: "up", source, builds: true });
const repeat: Move = ({ source }) => ({ type: "up", source, builds: false });
const rollBack: Move = () => ({ type: "rollback", release: undefined });
const rejected =
  (prefix: string): Move =>
  (_, fresh) => ({ type: "up", source: { ...fresh, code: `${prefix}-${fresh.code}` }, builds: true });
const rollBackToAny: Move = ({ releases }, _, random) => {
  const restorable = releases.flatMap((each, at) => (isRejected(each) || at < releases.length - 9 ? [] : at + 1));
  return { type: "rollback", release: restorable.length > 0 ? random.pick(restorable) : undefined };
};
const edit: Move = () => ({ type: "edit" });

/** The moves of one episode follow each other in the same project. */
const episodes: readonly (readonly Move[])[] = [
  [({ source }, { code }) => ({ type: "build", source: { ...source, code } }), repeat],
  [({ source }, { config }) => ({ type: "up", source: { ...source, config }, builds: false })],
  [rejected("broken")],
  [rejected("unhealthy")],
  [update, () => ({ type: "backup and restore" }), rollBack],
  [rollBack, rollBack],
  [edit, (...input) => input[2].pick([repeat, rollBackToAny])(...input)],
  [
    (_, fresh) => {
      const database = fresh.database === "db" ? "postgres" : "db";
      return { type: "up", source: { ...fresh, database }, builds: true, consent: "--remove-orphans" };
    },
  ],
  [
    (_, { isProtected, ...fresh }) => {
      const consent = isProtected ? "--yes" : undefined;
      return { type: "up", source: { ...fresh, isProtected: !isProtected }, builds: true, consent };
    },
  ],
  [
    (_, { config }) => ({ type: "deploy", value: config }),
    (_, { config }, random) => random.pick<Action>([{ type: "deploy", value: config }, { type: "deploy rollback" }]),
  ],
  [() => ({ type: "crash" })],
  [() => ({ type: "prune" })],
  [(_, __, random) => ({ type: "node loss", node: random.pick([0, 1] as const) })],
];

/** Returns the first deployment of each project, followed by every episode in random order. */
export function generateSteps(seed: number): readonly Step[] {
  const random = new SeededRandom(seed);
  const ranked = episodes.map((moves) => ({ moves, project: random.pick(projects), rank: random.float() }));
  const all = [...projects.map((project) => ({ moves: [update], project })), ...ranked.sort((a, b) => a.rank - b.rank)];
  const first: Version = { code: "", config: "", database: "db", isProtected: true };
  const empty = { releases: [], abandoned: [] };
  const initial = { ...empty, source: first, running: first, isEdited: false, migrationRuns: 0, subjects: {} };
  const models = new Map<ProjectName, ProjectModel>();
  return all
    .flatMap(({ moves, project }) => moves.map((move) => ({ move, project })))
    .map(({ move, project }, index) => {
      const model = models.get(project) ?? { ...initial, tool: { ...empty, running: "" } };
      const action = move(model, { ...model.source, code: `code-${seed}-${index}`, config: `config-${index}` }, random);
      const [next, exitCode] = predict(afterBuild(model, action), action);
      return { user: random.pick(users), project, action, exitCode, expected: new Map(models.set(project, next)) };
    });
}

function afterBuild(model: ProjectModel, action: Action): ProjectModel {
  if (action.type !== "build" && !(action.type === "up" && action.builds)) return model;
  return { ...model, subjects: { ...model.subjects, [action.source.code]: subjectOf(action.source) } };
}

function predict(model: ProjectModel, action: Action): readonly [ProjectModel, exitCode: 0 | 1] {
  switch (action.type) {
    case "build":
      return [{ ...model, source: action.source }, 0];
    case "edit":
      return [{ ...model, isEdited: true }, 0];
    case "deploy":
      return [{ ...model, tool: released(model.tool, action.value) }, 0];
    case "deploy rollback": {
      const tool = rolledBack(
        model.tool,
        defaultTargetOf(model.tool, () => true),
      );
      return tool ? [{ ...model, tool }, 0] : [model, 1];
    }
    case "up": {
      const { source } = action;
      const failed = { ...model, source, releases: [...model.releases, source] };
      if (source.code.startsWith("broken")) return [failed, 1];
      const migrated = { source, isEdited: false, migrationRuns: model.migrationRuns + 1 };
      if (isRejected(source)) return [{ ...failed, ...released(failed, model.running), ...migrated }, 1];
      return [{ ...model, ...released(model, source, model.isEdited), ...migrated }, 0];
    }
    case "rollback": {
      const number = action.release ?? defaultTargetOf(model, (each) => !isRejected(each));
      const history = rolledBack(model, number, model.isEdited);
      if (history === undefined) return [model, 1];
      // The user reverts the files too, except for the configuration. A build that was never deployed is still new.
      const { code, config } = model.source;
      const isNewBuild = !model.releases.some((each) => each.code === code);
      const source = { ...history.running, config, ...(isNewBuild && { code }) };
      return [{ ...model, ...history, source, isEdited: false }, 0];
    }
    default:
      return [model, 0];
  }
}

/** A deployment is recorded if it changes something. */
function released<T>({ releases, abandoned }: History<T>, running: T, isEdited = false): History<T> {
  const isRecorded = isEdited || !Bun.deepEquals(running, releases.at(-1));
  return { running, abandoned, releases: isRecorded ? [...releases, running] : releases };
}

function defaultTargetOf<T>({ releases, abandoned }: History<T>, hasSucceeded: (release: T) => boolean): number {
  const isEligible = (each: T, at: number) =>
    hasSucceeded(each) && !Bun.deepEquals(each, releases.at(-1)) && !abandoned.includes(at + 1);
  return releases.findLastIndex(isEligible) + 1;
}

function rolledBack<T>(history: History<T>, number: number, isEdited = false): History<T> | undefined {
  const target = history.releases[number - 1];
  if (target === undefined) return undefined;
  const next = released(history, target, isEdited);
  const passed = next.releases === history.releases ? [] : history.releases.map((_, at) => at + 1).slice(number);
  return { ...next, abandoned: [...history.abandoned, ...passed] };
}
