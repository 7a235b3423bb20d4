/**
 * The learner's edits to the files of one lesson or one share link. Each tab has its own copy in `sessionStorage`.
 * `localStorage` has the latest edit of each file, with which a new tab starts.
 */
import { fnv1a32 } from "#api/index.ts";
import { type EditorFiles, scenarioFromFragment } from "../scenario.ts";
import { readStored, writeStored } from "./storage.ts";

/** Texts by file name. Null marks a deleted file. */
export type FileEdits = Readonly<Record<string, string | null>>;

export class Workspace {
  /** True for a link that was not made in this tab from the lesson itself. */
  readonly isFromLink: boolean;
  readonly #key: string;
  #edits: FileEdits;

  /** Opens the workspace of the current address. */
  constructor(lesson: string) {
    // Only a hash of a link is stored, because the link may contain Secrets.
    const ofAddress = location.hash.startsWith("#shared=") ? `link-${fnv1a32(location.hash)}` : lesson;
    this.#key = (history.state as string | null) ?? `files.${ofAddress}`;
    this.isFromLink = this.#key !== `files.${lesson}`;
    this.#edits = parseEdits(readStored("sessionStorage", this.#key) ?? readStored("localStorage", this.#key));
    writeStored("sessionStorage", this.#key, JSON.stringify(this.#edits));
  }

  /** Puts a link into the address bar. Its history entry stays with this workspace, even after a reload. */
  showLink(fragment: string): void {
    history.replaceState(this.#key, "", fragment);
  }

  applyTo(files: EditorFiles): EditorFiles {
    const entries = Object.entries({ ...files, ...this.#edits });
    return Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== null));
  }

  /** Returns false if the edits were not saved. */
  edit(edits: FileEdits): boolean {
    this.#edits = { ...this.#edits, ...edits };
    return this.#save({ ...this.#latest(), ...edits });
  }

  /** Leaves the edits of other tabs. */
  discard(): void {
    const ofOthers = Object.entries(this.#latest()).filter(([name, text]) => text !== this.#edits[name]);
    this.#edits = {};
    this.#save(Object.fromEntries(ofOthers));
  }

  #latest(): FileEdits {
    return parseEdits(readStored("localStorage", this.#key));
  }

  #save(latest: FileEdits): boolean {
    const isSavedForTab = writeStored("sessionStorage", this.#key, JSON.stringify(this.#edits));
    return writeStored("localStorage", this.#key, JSON.stringify(latest)) && isSavedForTab;
  }
}

/** Released versions stored the files in the format of a link. */
const parseEdits = (text = ""): FileEdits =>
  text.startsWith("{") ? (JSON.parse(text) as FileEdits) : (scenarioFromFragment(text.trim())?.files ?? {});
