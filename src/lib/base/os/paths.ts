/** Reports whether `path` is `root` or a descendant of it. Both must be normalized POSIX paths. */
export const isWithin = (path: string, root: string): boolean =>
  path === root || root === "/" || path.startsWith(`${root}/`);
