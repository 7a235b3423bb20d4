import { describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import type { NodeFile, NodeFileCluster } from "../config/data-directory/node-file.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import { planRejoin } from "./rejoin-plan.ts";
import { checkArchivedStateLimit, commitRejoin, finishRejoin } from "./archived-state.ts";

describe("agent join with an existing data directory", () => {
  const servers = [{ name: "own", address: "own", port: 1 }];
  const answers = {
    member: { type: "member", clusterId: "old", servers, isRelated: true },
    restored: { type: "member", clusterId: "new", servers, isRelated: true },
    former: { type: "former", isRelated: true },
    foreign: { type: "unknown", isRelated: false },
    silent: undefined,
  } as const;
  type Answer = keyof typeof answers;
  const server = { role: "server" } as const;

  test.each<[string, Partial<NodeFileCluster>, Answer, Answer, string]>([
    ["a member restarts", server, "member", "silent", "restart"],
    ["a node restarts when no server answers", {}, "silent", "silent", "restart"],
    ["a worker follows a restored cluster", {}, "restored", "silent", "follow"],
    ["a worker follows a cluster that was restored in place", {}, "restored", "restored", "follow"],
    ["a worker stays in a cluster that works", {}, "restored", "member", "restart"],
    ["a server stays in a cluster that works", server, "former", "member", "restart"],
    ["a server of a lost cluster joins", server, "former", "silent", "join"],
    ["a removed node joins", {}, "former", "former", "join"],
    ["a worker with newer CAs joins", {}, "foreign", "silent", "join"],
    ["a node that has left joins", { hasLeft: true }, "silent", "silent", "join"],
    ["the only server of another cluster is refused", { ...server, servers: [] }, "foreign", "silent", "of its own"],
  ])("%s", async (_, fields, ofPeer, ofOwn, expected) => {
    const cluster = { clusterId: "old", role: "worker", servers, ...fields } as NodeFileCluster;
    const outcome = await planRejoin(cluster, { peer: { address: "peer", port: 1 }, token: "t" }, async ({ peer }) => {
      return answers[peer.address === "peer" ? ofPeer : ofOwn] ?? Promise.reject(new Error("no answer"));
    }).then(
      ({ type }) => type,
      (error: Error) => error.message,
    );
    expect(outcome).toContain(expected);
  });
});

describe("files from a previous cluster membership", () => {
  const write = (root: string, files: Record<string, string>): void => {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
  };
  const read = (root: string) =>
    Object.fromEntries(
      [...new Bun.Glob("**").scanSync(root)].map((path) => [path, readFileSync(join(root, path), "utf8")]),
    );
  const diskThatCrashesAt = (step: number) => {
    const pass = (): void => {
      if (step-- === 0) throw new Error("crash");
    };
    return {
      rename: async (from: string, to: string) => {
        pass();
        renameSync(from, to);
      },
      syncDirectory: async () => pass(),
    };
  };

  test("are archived, not deleted, even after a crash at any step", async () => {
    const untouched = { "kubelet/volumes/v/data": "rows", "runtime/images/i": "image", "backups/b.db": "backup" };
    let step = 0;
    for (let hasCrashed = true; hasCrashed; step++) {
      const paths = dataPaths(testDirectory());
      write(paths.root, {
        ...untouched,
        "node.json": "old",
        "pki/ca.key": "old",
        "member/1.log": "old",
        "encryption.keys": "old",
      });
      write(paths.rejoin, { "pki/ca.key": "new", "encryption.keys": "new" });
      await commitRejoin(paths, {} as NodeFile, diskThatCrashesAt(-1));
      hasCrashed = await finishRejoin(paths, diskThatCrashesAt(step)).then(
        () => false,
        () => true,
      );
      // Without this file, `agent up` would found a cluster.
      expect(existsSync(paths.node)).toBe(true);
      await finishRejoin(paths, diskThatCrashesAt(-1));
      expect(read(paths.root)).toEqual({
        ...untouched,
        "node.json": "{}\n",
        "pki/ca.key": "new",
        "encryption.keys": "new",
        "encryption.keys.kept-1": "old",
        "former-1/node.json": "old",
        "former-1/pki/ca.key": "old",
        "former-1/member/1.log": "old",
      });
    }
    expect(step).toBeGreaterThan(20);
  });

  test("are kept for up to ten memberships, after which the user must delete some", () => {
    const paths = dataPaths(testDirectory());
    for (let n = 1; n <= 10; n++) {
      checkArchivedStateLimit(paths);
      write(paths.root, { [`former-${n}/node.json`]: "" });
    }
    expect(() => checkArchivedStateLimit(paths)).toThrow("delete the former-N directories");
  });
});
