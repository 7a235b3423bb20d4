/**
 * Scripts about the protocol: test/testdata/raft/*.txt. A line that begins with "> " is a command (see cluster.ts), "#"
 * a comment; the other lines are the recorded transcript. `UPDATE=1 bun test test/raft` records them again.
 */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "./cluster.ts";

const directory = join(import.meta.dir, "../testdata/raft");

const files = readdirSync(directory).filter((file) => file.endsWith(".txt"));

test("the directory contains Raft scripts", () => expect(files.length).toBeGreaterThan(8));

test.each(files.sort())("the Raft script %s produces its recorded output", (file) => {
  const path = join(directory, file);
  const recorded = readFileSync(path, "utf8");
  const actual = play(recorded);
  if (process.env["UPDATE"]) writeFileSync(path, actual);
  else expect(actual).toBe(recorded);
});

function play(recorded: string): string {
  const cluster = new Cluster();
  const lines: string[] = [];
  for (const line of recorded.trimEnd().split("\n")) {
    if (line.startsWith("#") || line === "") lines.push(line);
    if (!line.startsWith("> ")) continue;
    lines.push(line, ...cluster.run(line.slice(2)));
  }
  return `${lines.join("\n")}\n`;
}
