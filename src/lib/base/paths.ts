/** Says whether `path` is `root` or lies below it. Both must be normalized POSIX paths. */
export const isWithin = (path: string, root: string): boolean =>
  path === root || root === "/" || path.startsWith(`${root}/`);
