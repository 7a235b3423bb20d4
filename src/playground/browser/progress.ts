/** The learner's progress, kept in the browser: the solved lessons, the lesson that was open last, and edited files. */
import { signal } from "@preact/signals";
import { type EditorFiles, scenarioFromFragment, scenarioToFragment } from "../scenario.ts";

const solvedKey = "kubun.playground.solved";
const lastKey = "kubun.playground.lesson";

const readSolved = (): ReadonlySet<string> => new Set(read(solvedKey).split(" ").filter(Boolean));

/** Lesson IDs. */
export const solvedLessons = signal(readSolved());

/** Reads the list again, because another tab may have added to it. */
export function markSolved(id: string): void {
  solvedLessons.value = new Set([...solvedLessons.peek(), ...readSolved(), id]);
  write(solvedKey, [...solvedLessons.peek()].join(" "));
}

/** Returns an empty string on the first visit. */
export const lastLesson = (): string => read(lastKey);

export const saveLastLesson = (id: string): void => void write(lastKey, id);

/** Returns the files that the learner edited at the current address. */
export function savedFiles(lesson: string): EditorFiles | undefined {
  const [link, fragment = ""] = read(filesKeyOf(lesson)).split(" ");
  return link === sharedLink() ? scenarioFromFragment(fragment)?.files : undefined;
}

/** Uses the format and the size limits of a link. Returns false if the files were not saved. */
export function saveFiles(lesson: string, files: EditorFiles): boolean {
  const fragment = scenarioToFragment({ lesson, files });
  return fragment !== undefined && write(filesKeyOf(lesson), `${sharedLink()} ${fragment}`);
}

export const discardSavedFiles = (lesson: string): void => void write(filesKeyOf(lesson), "");

const sharedLink = (): string => (location.hash.startsWith("#shared=") ? location.hash : "");

/** All shared links use one key, so that a link never replaces the learner's own work on a lesson. */
const filesKeyOf = (lesson: string): string => `kubun.playground.files.${sharedLink() ? "shared" : lesson}`;

function read(key: string): string {
  try {
    return localStorage.getItem(key) ?? "";
  } catch {
    return "";
  }
}

function write(key: string, value: string): boolean {
  try {
    localStorage.setItem(key, value);
    return true;
  } catch {
    // Storage is blocked or full, so progress lasts only as long as the page.
    return false;
  }
}
