import { describe, expect, test } from "bun:test";
import { closeSync, openSync, readSync } from "node:fs";
import { RuntimeError } from "../types.ts";
import { readElfDependencies } from "./elf.ts";
import { formatReference, isLoopback, parseReference } from "./reference.ts";
import { parseChallenges } from "./registry.ts";

const digest = `sha256:${"a".repeat(64)}`;

describe("image references", () => {
  test("are normalized as in Docker and the kubelet", () => {
    const cases = {
      busybox: "docker.io/library/busybox:latest",
      "busybox:1.36": "docker.io/library/busybox:1.36",
      "team/app": "docker.io/team/app:latest",
      "docker.io/busybox": "docker.io/library/busybox:latest",
      "index.docker.io/library/busybox": "docker.io/library/busybox:latest",
      "registry.k8s.io/pause:3.10": "registry.k8s.io/pause:3.10",
      "localhost/app": "localhost/app:latest",
      "localhost:5000/a/b/c:v1": "localhost:5000/a/b/c:v1",
      "[::1]:5000/app:x": "[::1]:5000/app:x",
      [`app@${digest}`]: `docker.io/library/app@${digest}`,
      [`app:tag@${digest}`]: `docker.io/library/app@${digest}`,
      "example.com/a__b/c.d-e": "example.com/a__b/c.d-e:latest",
    };
    for (const [text, expected] of Object.entries(cases)) expect(formatReference(parseReference(text))).toBe(expected);
  });

  test("fail with InvalidImageName if malformed", () => {
    const bad = [
      "",
      "UPPER",
      "a//b",
      "/a",
      "a:",
      "a:b:c",
      "a b",
      "a@sha256:12",
      "-a",
      "http://x/y",
      `a@${digest}@${digest}`,
      "x".repeat(300),
    ];
    for (const text of bad) {
      let error: unknown;
      try {
        parseReference(text);
      } catch (caught) {
        error = caught;
      }
      expect({ text, type: (error as RuntimeError | undefined)?.type }).toEqual({ text, type: "InvalidImageName" });
    }
    expect(() => parseReference("Nginx")).toThrow("repository name (library/Nginx) must be lowercase");
  });

  test("recognizes loopback registry addresses", () => {
    expect(["localhost", "localhost:80", "127.1.2.3", "[::1]:5"].every(isLoopback)).toBe(true);
    expect(["localhost.example.com", "127.0.0.1.example.com", "10.0.0.1:5000"].some(isLoopback)).toBe(false);
  });
});

test("parses WWW-Authenticate challenges", () => {
  const header = 'Bearer realm="https://auth.example/token",service="reg",scope="repository:a/b:pull,push"';
  expect(Object.fromEntries(parseChallenges(header)[0]!.parameters)).toEqual({
    realm: "https://auth.example/token",
    service: "reg",
    scope: "repository:a/b:pull,push",
  });
});

test("finds the dependencies of a dynamically linked binary", () => {
  const fd = openSync(process.execPath, "r");
  const dependencies = readElfDependencies((offset, length) => {
    const buffer = Buffer.alloc(length);
    readSync(fd, buffer, 0, length, offset);
    return buffer;
  });
  closeSync(fd);
  expect(dependencies.interpreter).toMatch(/^\/lib.*\/ld-.*\.so/);
  expect(dependencies.needed).toContain("libc.so.6");
  expect(() => readElfDependencies(() => new Uint8Array(64))).toThrow("not an ELF file");
});

test("a one-megabyte WWW-Authenticate header does not block the agent", () => {
  expect(
    parseChallenges(`Bearer ${"a".repeat(1_000_000)} realm="r"`)
      .at(-1)
      ?.parameters.get("realm"),
  ).toBe("r");
});
