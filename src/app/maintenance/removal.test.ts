import { expect, spyOn, test } from "bun:test";
import { testDirectory } from "#test/support/test-directory.ts";
import * as membership from "../common/membership.ts";
import { writeNodeFile } from "../config/data-directory/node-file.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { sampleNodeFile } from "../config/node-file.fixture.ts";
import { isNodeRemoved, recordRemoval } from "./removal.ts";

function nodeWithServers(count: number): string {
  const directory = testDirectory();
  const servers = Array.from({ length: count }, (_, port) => ({ name: `s${port}`, address: "192.0.2.1", port }));
  writeNodeFile(dataPaths(directory).node, { ...sampleNodeFile, cluster: { ...sampleNodeFile.cluster, servers } });
  return directory;
}

test.each<[("down" | "unknown" | "former")[], boolean]>([
  [[], false],
  [["down"], false],
  [["down", "down"], false],
  [["unknown"], true],
  [["down", "unknown"], true],
  [["former"], false],
  [["unknown", "former"], false],
])("if its servers answer %j, the node counts as removed: %p", async (answers, isRemoved) => {
  using _servers = spyOn(membership, "fetchNodeMembership").mockImplementation(async (_file, _paths, { peer }) => {
    const type = answers[peer.port] ?? "down";
    if (type === "down") throw new Error("connection refused");
    return { type, clusterId: "cluster", servers: [], isRelated: true };
  });
  expect(await isNodeRemoved(nodeWithServers(answers.length))).toBe(isRemoved);
});

test("a recorded removal needs no server, and an empty directory has no removed node", async () => {
  const directory = nodeWithServers(0);
  recordRemoval(directory);
  expect(await isNodeRemoved(directory)).toBe(true);
  expect(await isNodeRemoved(testDirectory())).toBe(false);
});
