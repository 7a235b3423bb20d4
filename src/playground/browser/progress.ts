/** The learner's progress, kept in the browser: the solved lessons, and the lesson that was open last. */
import { signal } from "@preact/signals";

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

export const saveLastLesson = (id: string): void => write(lastKey, id);

function read(key: string): string {
  try {
    return localStorage.getItem(key) ?? "";
  } catch {
    return "";
  }
}

function write(key: string, value: string): void {
  try {
    localStorage.setItem(key, value);
  } catch {
    // Storage is blocked or full, so progress lasts only as long as the page.
  }
}
