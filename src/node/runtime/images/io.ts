/** Reads image archives. Works on any operating system. */
export { type ArchivedManifest, ImageArchive } from "./archive.ts";
