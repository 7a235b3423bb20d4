/** A lesson is one playground page: a text, files, an initial cluster and a task. */
import type { Language } from "#dashboard/model/index.ts";
import type { EditorFiles } from "../scenario.ts";
import type { GoalContext, LessonGoal } from "./goal-context.ts";

/** A string in every language. */
export type LocalizedText = Readonly<Record<Language, string>>;

export interface Lesson {
  /** Used as the URL fragment. */
  readonly id: string;
  readonly title: LocalizedText;
  /** See `markup.ts` for the syntax of the text and the hint. */
  readonly text: LocalizedText;
  readonly files?: EditorFiles;
  /** YAML of the objects that the cluster starts with. */
  readonly setup?: string;
  /** How many of the three nodes are servers. Defaults to 1. */
  readonly servers?: number;
  /** A goal is checked once the previous goals are met, and then stays met. */
  readonly goals: readonly (LocalizedText & LessonGoal)[];
  readonly hint?: LocalizedText;
}

export type { GoalContext };
