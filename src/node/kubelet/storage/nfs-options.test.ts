import { expect, test } from "bun:test";
import { MS } from "#lib/linux/index.ts";
import { planNfsMount } from "./nfs-options.ts";

const plan = (...options: string[]) => planNfsMount(options, "192.0.2.9");
const versions = (...options: string[]) => plan(...options).tries.map((each) => each.split(",")[0]);

test("NFS versions are tried newest first, unless the options specify one", () => {
  expect(versions()).toEqual(["vers=4.2", "vers=4.1", "vers=4.0", "vers=3"]);
  expect(versions("nfsvers=4")).toEqual(["vers=4.2", "vers=4.1", "vers=4.0"]);
  expect([versions("vers=3"), versions("v4.1"), versions("vers=4", "minorversion=1")]).toEqual([
    ["vers=3"],
    ["vers=4.1"],
    ["vers=4"],
  ]);
});

test("mount flags are extracted from the options, and the last occurrence of each wins", () => {
  expect(plan("rw,hard", "noatime", "nosuid,suid", "_netdev", "nfsvers=4.1", "ro")).toEqual({
    flags: MS.RDONLY | MS.NOATIME,
    tries: ["vers=4.1,hard,addr=192.0.2.9"],
  });
});
