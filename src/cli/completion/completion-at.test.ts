import { describe, expect, test } from "bun:test";
import { createProgram } from "#cmd/agent/commands.ts";
import { bufferIo } from "../terminal/test-io.ts";
import { completionAt } from "./completion-at.ts";

const program = await createProgram(bufferIo().io);
const at = (...words: string[]) => completionAt(program, words);

describe("shell completion", () => {
  const cases: readonly (readonly [readonly string[], object])[] = [
    [
      ["rollout", "un"],
      { source: { type: "words", words: ["status", "history", "undo", "restart", "pause", "resume"] }, typed: "un" },
    ],
    [["get", ""], { source: { type: "resources" } }],
    [["get", "pods", "we"], { source: { type: "names", resource: "pods" }, typed: "we" }],
    [["get", "pods/a", "deploy/w"], { source: { type: "resources" }, typed: "deploy/w" }],
    [
      ["-n", "kube-system", "get", "pods", ""],
      { source: { type: "names", resource: "pods" }, namespace: "kube-system" },
    ],
    [["get", "pods", "-n", "ku"], { source: { type: "namespaces" }, typed: "ku" }],
    [
      ["get", "pods", "-o", ""],
      {
        source: {
          type: "words",
          words: [
            "table",
            "wide",
            "json",
            "yaml",
            "name",
            "jsonpath",
            "jsonpath=",
            "jsonpath-file=",
            "jsonpath-as-json=",
            "go-template",
            "go-template=",
            "go-template-file=",
            "template",
            "template=",
            "custom-columns=",
            "custom-columns-file=",
          ],
        },
      },
    ],
    [["get", "pods", "--output=j"], { typed: "j", before: "--output=" }],
    [["get", "pods", "--output", "=", "j"], { typed: "j", before: "" }],
    [["get", "pods", "--output", "="], { typed: "", before: "" }],
    [["logs", "-f", "we"], { source: { type: "names", resource: "pods" } }],
    [["exec", "web", "--", ""], { source: { type: "nothing" } }],
    [["exec", "web", "--", "-"], { source: { type: "nothing" } }],
    [["apply", "-f", ""], { source: { type: "files" } }],
    [["image", "load", ""], { source: { type: "files" } }],
    [["image", "rm", ""], { source: { type: "images" } }],
    [["rollout", "status", "deploy", ""], { source: { type: "names", resource: "deploy" } }],
    [["history", "blame", ""], { source: { type: "resources" } }],
    [["plan", ""], { source: { type: "resources" } }],
    [["member", "promote", "rack"], { source: { type: "names", resource: "nodes" }, typed: "rack" }],
    [["snapshot", "restore", ""], { source: { type: "files" } }],
    [["completion", ""], { source: { type: "words", words: ["bash", "zsh", "fish"] } }],
    [["scale", "deploy/web", "--replicas", ""], { source: { type: "nothing" } }],
    [["version", ""], { source: { type: "nothing" } }],
  ];
  for (const [words, expected] of cases) {
    test(JSON.stringify(words.join(" ")), () => expect(at(...words)).toMatchObject(expected));
  }

  test("offers commands, except hidden commands", () => {
    const { source } = at("");
    if (source.type !== "words") throw new Error(source.type);
    expect(source.words).toContain("get");
    expect(source.words).not.toContain("__complete");
  });

  test("offers the command's flags", () => {
    const { source } = at("wait", "pod/x", "--");
    expect(source).toEqual({ type: "words", words: expect.arrayContaining(["--for", "--timeout", "--help"]) });
  });
});
