/** Volume archives exchange extended attributes with GNU tar and bsdtar. getfattr is the judge of the result. */
import { describe, expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { writeTar } from "#lib/tar/index.ts";
import { extractDirectory, readDirectoryEntries, readUntrustedEntries } from "#lib/tar/io.ts";
import { mustRun } from "#scripts/run.ts";
import { cannotRun, noRoot } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";

const lacks = (...programs: string[]) => {
  const missing = programs.find((each) => !Bun.which(each));
  return missing !== undefined && `${missing} is not installed`;
};

/** The capability is CAP_NET_BIND_SERVICE, which a change of the owner would remove. */
const setUp = `mkdir -p original/sub; cd original; echo text >file; echo text >sub/plain; ln file hard; ln -s file soft
  chown 70:71 file; setfattr -n user.root -v top .; setfattr -n user.empty file; setfattr -n 'user.a=b%3D 한' -v 0x00ff0a80 file
  setfattr -n security.capability -v 0x0100000200040000000000000000000000000000 file; chmod 444 file`;
const addAcls = "setfacl -m u:1234:r file; setfacl -d -m g:1235:rwx sub";
const addPrivileged = "setfattr -n trusted.overlay.opaque -v y sub; setfattr -n security.NTACL -v x file";

function createFixture() {
  const cwd = testDirectory();
  const shell = (lines: string) => mustRun(["sh", "-ec", lines], { cwd });
  const skipped = new Set<string | undefined>();
  const onSkip = (_: string, attribute?: string) => void skipped.add(attribute);
  mkdirSync(`${cwd}/copy`);
  return {
    shell,
    skipped,
    listing: (directory: string) =>
      shell(
        `cd ${directory}; for f in . file hard sub sub/plain; do stat -c '%n %a %u' $f; getfattr -dm- -e hex $f | sort; done`,
      ),
    async pack() {
      const entries = readDirectoryEntries(`${cwd}/original`, onSkip, { readsAttributes: true });
      await Bun.write(`${cwd}/archive`, Buffer.concat(await Array.fromAsync(writeTar(entries))));
    },
    unpack: () =>
      extractDirectory(readUntrustedEntries(Bun.file(`${cwd}/archive`).stream(), onSkip), `${cwd}/copy`, {
        reserve() {},
        onSkip,
      }),
  };
}

describe.skipIf(cannotRun(noRoot, lacks("getfattr", "setfacl")))("extended attributes", () => {
  const gnu = "tar --xattrs --xattrs-include='*'";

  test.each([gnu, "bsdtar"].filter((each) => !cannotRun(lacks(each.split(" ")[0]!))))(
    "that %s has packed are kept, unless a pod could not set them",
    async (tar) => {
      const { shell, listing, unpack, skipped } = createFixture();
      await shell(`${setUp}; ${tar === gnu ? addAcls : ""}`);
      const wanted = await listing("original");
      await shell(`cd original; ${addPrivileged}; ${tar} -cf ../archive .`);
      await unpack();
      expect(await listing("copy")).toBe(wanted);
      expect(skipped).toEqual(new Set(["trusted.overlay.opaque", "security.NTACL"]));
    },
  );

  test("that kubun has packed are kept by GNU tar, and lack what a pod could not read", async () => {
    const { shell, listing, pack, skipped } = createFixture();
    await shell(`${setUp}; ${addAcls}`);
    const wanted = await listing("original");
    await shell(`cd original; ${addPrivileged}`);
    await pack();
    await shell(`${gnu} --delay-directory-restore -xf archive -C copy; setfacl -b copy/sub/plain`);
    expect(await listing("copy")).toBe(wanted);
    expect(skipped).toContain("trusted.overlay.opaque");
  });

  test.skipIf(cannotRun(lacks("bsdtar")))("that kubun has packed are kept by bsdtar", async () => {
    const { shell, pack } = createFixture();
    await shell(setUp);
    await pack();
    expect(await shell("bsdtar -xf archive -C copy; getfattr -dm- copy copy/file")).toMatch(
      /user.root="top"[^]*security.capability/,
    );
  });

  test("in an ACL's text form are reported as skipped", async () => {
    const { shell, unpack, skipped } = createFixture();
    await shell(`${setUp}; ${addAcls}; tar --acls -cf ../archive .`);
    await unpack();
    expect(skipped).toEqual(new Set(["SCHILY.acl.access", "SCHILY.acl.default"]));
  });

  test("that the file system refuses are reported, and do not fail the extraction", async () => {
    const { shell, unpack, skipped } = createFixture();
    await shell(
      "echo text >file; tar --format=pax --pax-option SCHILY.xattr.security.capability:=bad -cf archive file",
    );
    await unpack();
    expect([skipped, await shell("cat copy/file")]).toEqual([
      new Set(["security.capability"]),
      expect.stringContaining("text"),
    ]);
  });
});
