/** File names shared by the code that copies host paths and the code that fills them. */

/** A restore into a mount point unpacks its files in this subdirectory. */
export const restoreStagingName = ".kubun-restore";

/** Returns true for the entries of a directory that is empty, or that is the root of a new file system. */
export const isEffectivelyEmptyDirectory = (names: readonly string[]): boolean =>
  names.every((name) => name === "lost+found");
