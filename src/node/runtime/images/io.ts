/** Reads archives of images. It needs no Linux. */
export { ImageArchive } from "./archive.ts";
