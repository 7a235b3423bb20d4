/** These functions give the host and the path of a request as routes see them. */

/** Removes the port: `a.example.com:8080` becomes `a.example.com`, and `[::1]:80` becomes `[::1]`. */
export function hostOf(authority: string): string {
  const end = authority.indexOf(":", authority.lastIndexOf("]") + 1);
  return end < 0 ? authority : authority.slice(0, end);
}

/**
 * Returns the path without query and escapes, with `..` resolved. Servers do the same: without it, `/public/..%2fadmin`
 * would count as a path below `/public`. The result is undefined if the path is not valid.
 */
export function pathOf(target: string): string | undefined {
  const query = target.indexOf("?");
  const raw = query < 0 ? target : target.slice(0, query);
  if (!raw.includes("%") && !raw.includes("/.")) return raw;
  let path: string;
  try {
    path = decodeURIComponent(raw);
  } catch {
    return undefined;
  }
  const parts: string[] = [];
  const elements = path.split("/").slice(1);
  for (const element of elements) {
    if (element === "..") parts.pop();
    else if (element !== ".") parts.push(element);
  }
  const isFolder = elements.at(-1) === ".." || elements.at(-1) === ".";
  return `/${parts.join("/")}${isFolder && parts.length > 0 ? "/" : ""}`;
}
