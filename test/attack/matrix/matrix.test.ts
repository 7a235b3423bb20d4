/** Sends every verb of every route as every built-in identity, and compares who got through with `matrix.txt`. */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startMatrixServer } from "./cluster.ts";
import { identities } from "./identities.ts";
import { allRoutes, type Route } from "./routes.ts";

const tablePath = join(import.meta.dir, "matrix.txt");

interface Row extends Route {
  readonly allowed: readonly string[];
}

test("every route is open to exactly the identities in the reviewed table", async () => {
  await using api = await startMatrixServer();
  const rows: Row[] = [];
  for (const route of await allRoutes(api)) rows.push({ ...route, allowed: await allowedOn(route) });
  const sections = [...Map.groupBy(rows, ({ section }) => section)];
  const actual = sections.map(([section, own]) => formatSection(section, own)).join("\n");
  if (process.env["UPDATE"]) writeFileSync(tablePath, actual);
  expect(actual).toBe(readFileSync(tablePath, "utf8"));
});

async function allowedOn({ send }: Route): Promise<readonly string[]> {
  const allowed: string[] = [];
  for (const [name, user] of identities) {
    const response = await send(user);
    if (response.status !== 401 && response.status !== 403) allowed.push(name);
    if (response.ok) await response.body?.cancel();
  }
  return allowed;
}

/** Identities that may use a verb on every resource appear once, in the rows for `*`. */
function formatSection(section: Route["section"], rows: readonly Row[]): string {
  if (section !== "resources") return [`# ${section}`, "", ...formatRows(rows), ""].join("\n");
  const everywhere = [...Map.groupBy(rows, ({ verb }) => verb).values()].map((ofVerb) => {
    const plain = ofVerb.filter(({ name }) => !name.includes("/"));
    const allowed = [...identities.keys()].filter((each) => plain.every((row) => row.allowed.includes(each)));
    return { ...ofVerb[0], name: "*", allowed };
  });
  const rest = rows.map((row) => {
    const common = everywhere.find(({ verb }) => verb === row.verb)!.allowed;
    const missing = common.filter((each) => !row.allowed.includes(each)).map((each) => `!${each}`);
    const further = row.allowed.filter((each) => !common.includes(each));
    return { ...row, allowed: isOpenToAll(row.allowed) ? row.allowed : [...further, ...missing] };
  });
  return [`# ${section}`, "", ...formatRows([...everywhere, ...rest]), ""].join("\n");
}

/** Returns a line for each route, followed by one for each group of verbs with the same identities. */
function formatRows(rows: readonly Row[]): readonly string[] {
  return [...Map.groupBy(rows, ({ name }) => name)].flatMap(([name, ofRoute]) => {
    const groups = [...Map.groupBy(ofRoute, ({ allowed }) => formatIdentities(allowed))];
    return [name, ...groups.map(([who, same]) => `  ${same.map(({ verb }) => verb).join(" ")}: ${who}`)];
  });
}

const isOpenToAll = (allowed: readonly string[]): boolean =>
  [...identities.keys()].every((each) => each === "anonymous" || allowed.includes(each));

function formatIdentities(allowed: readonly string[]): string {
  if (isOpenToAll(allowed)) return allowed.includes("anonymous") ? "EVERYONE" : "AUTHENTICATED";
  return allowed.join(" ") || "-";
}
