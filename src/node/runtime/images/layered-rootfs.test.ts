import { expect, test } from "bun:test";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { LayeredRootfs } from "./layered-rootfs.ts";

function layer(files: Readonly<Record<string, string | { readonly link: string }>>): string {
  const root = testDirectory();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    if (typeof content === "string") writeFileSync(join(root, path), content);
    else symlinkSync(content.link, join(root, path));
  }
  return root;
}

test("the topmost layer wins, and a file hides a directory of the same name", () => {
  const top = layer({ "etc/passwd": "top", usr: "a file" });
  const root = new LayeredRootfs([top, layer({ "etc/passwd": "below", "etc/group": "below", "usr/bin/sh": "" })]);
  expect(root.find("etc/passwd")?.path).toBe(join(top, "etc/passwd"));
  expect(root.find("/etc/group")?.stats.isFile()).toBe(true);
  expect(root.find("usr/bin/sh")).toBeUndefined();
  expect(root.find("etc/shadow")).toBeUndefined();
});

test("follows symlinks within the root and across layers, including dangling ones", () => {
  const root = new LayeredRootfs([
    layer({ "etc/resolv.conf": { link: "../run/systemd/resolve/stub-resolv.conf" }, "a/b": { link: "../loop" } }),
    layer({ "var/run": { link: "/run" }, loop: { link: "a/b" }, out: { link: "../../../etc" } }),
  ]);
  expect(root.resolve("/etc/resolv.conf")).toBe("/run/systemd/resolve/stub-resolv.conf");
  expect(root.resolve("/var/run/secrets//kubernetes.io/")).toBe("/run/secrets/kubernetes.io");
  expect(root.resolve("/out/hosts")).toBe("/etc/hosts");
  expect(root.resolve("/absent/below/../../var/run/x")).toBe("/run/x");
  expect(root.resolve("/loop/x")).toEndWith("/x");
  expect(root.resolve("/")).toBe("/");
});

test("rejects a path longer than the kernel allows, even after symlink expansion", () => {
  const long = "x/".repeat(1_500);
  const root = new LayeredRootfs([layer({ link: { link: long } })]);
  expect(() => root.resolve(long + long)).toThrow("is longer than 4096 bytes");
  expect(() => root.resolve(`link/${long}`)).toThrow("is longer than 4096 bytes");
});

test("symlink resolution in an image is bounded", () => {
  const root = new LayeredRootfs([layer({ "d/file": "", loop: { link: `${"d/../".repeat(800)}loop` } })]);
  expect(() => {
    for (let count = 0; count < 100; count++) root.resolve("/loop");
  }).toThrow("too many lookups");
});
