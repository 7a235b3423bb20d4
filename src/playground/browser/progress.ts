/** The learner's progress, kept in the browser: the solved lessons, and the lesson that was open last. */
import { signal } from "@preact/signals";
import { readStored, writeStored } from "./storage.ts";

const readSolved = (): ReadonlySet<string> => new Set(readStored("localStorage", "solved")?.split(" "));

/** Lesson IDs. */
export const solvedLessons = signal(readSolved());

/** Reads the list again, because another tab may have added to it. */
export function markSolved(id: string): void {
  solvedLessons.value = new Set([...solvedLessons.peek(), ...readSolved(), id]);
  writeStored("localStorage", "solved", [...solvedLessons.peek()].join(" "));
}

/** Returns an empty string on the first visit. */
export const lastLesson = (): string => readStored("localStorage", "lesson") ?? "";

export const saveLastLesson = (id: string): void => void writeStored("localStorage", "lesson", id);
