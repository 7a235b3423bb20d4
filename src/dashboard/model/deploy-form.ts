/** Converts the "Deploy an image" form into an application. */
import type { Application } from "#api/application/index.ts";

export type FormError = "hostWithoutPort" | "variableWithoutValue" | "noName";

/** Turns `ghcr.io/acme/Web_Shop:1` into `web-shop`. Returns an empty string if no valid name remains. */
export function appNameFromImage(image: string): string {
  const last = image.trim().split("@")[0].split("/").at(-1)!.split(":")[0];
  return last
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^[^a-z]+/, "")
    .slice(0, 50)
    .replace(/-$/, "");
}

/** Without a host, an application with a port is served at `NAME.localhost`, as with `agent deploy`. */
export function applicationFromForm(
  fields: Readonly<Record<string, string>>,
): Application | { readonly error: FormError } {
  const field = (key: string) => fields[key]?.trim() ?? "";
  const name = field("name") || appNameFromImage(field("image"));
  const port = field("port");
  const volume = field("volume");
  const host = field("host")
    .toLowerCase()
    .replace(/^https?:\/\/|\/$/g, "");
  const variables = field("variables")
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => /^\s*([^=\s]+)=(.*)/.exec(line));
  if (name === "") return { error: "noName" };
  if (host !== "" && port === "") return { error: "hostWithoutPort" };
  if (variables.includes(null)) return { error: "variableWithoutValue" };
  return {
    name,
    image: field("image"),
    args: [],
    memory: undefined,
    replicas: Number(field("replicas") || 1),
    ...(port === "" ? { port: undefined, hosts: [] } : { port: Number(port), hosts: [host || `${name}.localhost`] }),
    env: new Map(variables.map((each) => [each![1]!, each![2]!])),
    volumes: volume === "" ? [] : [{ path: volume.replace(/\/+$/, ""), size: "1Gi" }],
  };
}
