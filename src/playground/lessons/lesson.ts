/** A Lesson is one page of the playground: a text, files, a cluster to begin with, and a task. */
import type { Language } from "#dashboard/model/index.ts";
import type { Files } from "../scenario.ts";
import type { Evidence, Goal } from "./evidence.ts";

/** A Text exists in every language. */
export type Text = Readonly<Record<Language, string>>;

export interface Lesson {
  /** The id is the fragment of the page's address. */
  readonly id: string;
  readonly title: Text;
  /** `markup.ts` has the syntax of the text and of the hint. */
  readonly text: Text;
  readonly files?: Files;
  /** The cluster begins with the objects of this YAML. */
  readonly setup?: string;
  /** So many of the three nodes are servers. The default is 1. */
  readonly servers?: number;
  /** A goal is checked when those before it are met, and then stays met. */
  readonly goals: readonly (Text & Goal)[];
  readonly hint?: Text;
}

export type { Evidence };
