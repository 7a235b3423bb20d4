/** Tests which binary sources install.sh and `agent upgrade` accept, and which they reject. */
import { afterAll, describe, expect, test } from "bun:test";
import { generateKeyPairSync, type KeyObject } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { finishReleaseDirectory } from "#scripts/release/directory.ts";
import { run } from "#scripts/run.ts";
import { architecture } from "#app/index.ts";
import { readRelease, type ReleaseOptions } from "#cli/arguments/release.ts";
import { formatPublicKey } from "#cli/arguments/release-signature.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";

const root = testDirectory();
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  async fetch(request) {
    const file = Bun.file(join(root, new URL(request.url).pathname));
    return (await file.exists()) ? new Response(file) : new Response(null, { status: 404 });
  },
});
afterAll(() => server.stop(true));

mkdirSync(join(root, "endless"));
writeFileSync(join(root, "endless/SHA256SUMS"), new Uint8Array(1e6));

const sumOf = (content: string | Uint8Array): string => Bun.SHA256.hash(content, "hex");

/** Creates a release with these binaries, keyed by architecture. `sha256` is the checksum of its SHA256SUMS. */
function makeRelease(name: string, binaries: Readonly<Record<string, string | Uint8Array>>) {
  const directory = join(root, name);
  mkdirSync(directory);
  const entries = Object.entries(binaries).map(([arch, content]) => [`agent-linux-${arch}`, content] as const);
  for (const [file, content] of entries) writeFileSync(join(directory, file), content);
  const sums = entries.map(([file, content]) => `${sumOf(content)}  ${file}\n`).join("");
  writeFileSync(join(directory, "SHA256SUMS"), sums);
  return { directory, url: `${server.url.origin}/${name}`, sha256: sumOf(sums) };
}

describe("install.sh", () => {
  const echo = "#!/bin/sh\nprintf '[%s]' \"$@\"\n";
  const good = makeRelease("script", { s390x: "other", [architecture]: echo });
  const damaged = makeRelease("damaged", { [architecture]: echo });
  writeFileSync(join(damaged.directory, `agent-linux-${architecture}`), `${echo}#`);
  const binary = join(good.directory, `agent-linux-${architecture}`);
  const install = (...words: string[]) =>
    run(["sh", "scripts/install.sh", ...words], { env: { TMPDIR: root, no_proxy: "127.0.0.1" } });

  test("forwards all other flags unchanged", async () => {
    const { stdout } = await install("--label", "a=b c", `--from=${good.directory}/`, "*", "--sha256", good.sha256, "");
    expect(stdout).toBe("[install][--label][a=b c][*][]");
  });

  test("accepts a single binary", async () => {
    expect((await install("--from", binary, "--sha256", sumOf(echo))).stdout).toBe("[install]");
  });

  test.skipIf(cannotRun(!Bun.which("curl") && "curl is not installed"))("downloads a release", async () => {
    expect((await install("--from", good.url, "--sha256", good.sha256)).stdout).toBe("[install]");
    expect((await install("--from", `${good.url}x`, "--sha256", good.sha256)).stderr).toContain("cannot be read");
  });

  test("does not mistake a URL for a file that another user has planted in the working directory", async () => {
    const cwd = testDirectory();
    const url = `${good.url}/agent-linux-${architecture}`;
    await Bun.write(join(cwd, url), "");
    const command = ["sh", join(process.cwd(), "scripts/install.sh"), "--from", url];
    const result = await run(command, { cwd, env: { TMPDIR: root, no_proxy: "127.0.0.1" } });
    expect(result).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining("knows no key") });
  });

  test("reports an unsupported CPU when the binary dies of SIGILL", async () => {
    const { directory } = makeRelease("old-processor", { [architecture]: "#!/bin/sh\nulimit -c 0; kill -ILL $$\n" });
    const stderr = expect.stringMatching(
      /^No signature was verified.*\nerror: this processor lacks .*SSE 4\.2.*"host".*\n$/,
    );
    expect(await install("--from", directory)).toEqual({ code: 1, stdout: "", stderr });
  });

  test.each([
    ["it is corrupt", ["--from", damaged.directory]],
    ["SHA256SUMS has the checksum", ["--from", good.directory, "--sha256", sumOf("")]],
    ["or the wrong file", ["--from", binary, "--sha256", sumOf("")]],
    ["knows no key", ["--from", good.url]],
    ["does not list", ["--from", makeRelease("foreign", { s390x: echo }).directory]],
    ["does not run here", ["--from", makeRelease("failing", { [architecture]: "#!/bin/sh\nexit 1\n" }).directory]],
    ["is no release", []],
    ["needs a value", ["--from"]],
    ["--sha256 needs a value", ["--from", binary, "--sha256", ""]],
    ["too large", ["--from", `${server.url.origin}/endless`, "--sha256", sumOf("")]],
    ["use --token-file", ["--from", good.directory, "--token", "secret"]],
  ])("fails without installing, with the error: %s", async (message, words) => {
    expect(await install(...words)).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining(message) });
  });
});

const elf = (machine: number) => Uint8Array.of(0x7f, ...Buffer.from("ELF"), ...new Uint8Array(14), machine, 0);

describe("the release that agent upgrade downloads", () => {
  const both = makeRelease("both", { amd64: elf(62), arm64: elf(183) });
  const binaryUrl = `${both.url}/agent-linux-arm64`;
  const read = async (release: string, sha256?: string, architectures?: ReadonlySet<string>) => {
    const rest = { directory: testDirectory(), signal: new AbortController().signal, onProgress: () => undefined };
    return (await readRelease(release, { sha256, architectures, ...rest })).binaries.map(
      (binary) => binary.architecture,
    );
  };

  test("contains the binaries that the nodes need", async () => {
    expect(await read(both.directory)).toEqual(["amd64", "arm64"]);
    expect(await read(`${both.url}/`, both.sha256, new Set(["arm64"]))).toEqual(["arm64"]);
    expect(await read(binaryUrl, sumOf(elf(183)))).toEqual(["arm64"]);
  });

  test.each<[string, string, string | undefined]>([
    ["knows no key", both.url, undefined],
    ["pass --sha256 with the checksum of the binary", binaryUrl, undefined],
    ["it is corrupt", binaryUrl, both.sha256],
    ["SHA256SUMS has the checksum", both.url, sumOf("")],
    ["HTTP 404", `${both.url}/none`, both.sha256],
    ["is not a Linux binary", "package.json", undefined],
    ["is not a release", root, undefined],
    ["too large for a release file", `${server.url.origin}/endless`, sumOf("")],
    ["does not exist", join(root, "none"), undefined],
  ])("is rejected: %s", async (message, release, sha256) => {
    await expect(read(release, sha256)).rejects.toThrow(message);
  });
});

const owner = generateKeyPairSync("ed25519").privateKey;
const forger = generateKeyPairSync("ed25519").privateKey;

async function signedRelease(name: string, binary: string | Uint8Array, key: KeyObject | undefined) {
  const directory = join(root, name);
  mkdirSync(directory);
  writeFileSync(join(directory, `agent-linux-${architecture}`), binary);
  await finishReleaseDirectory(directory, key);
  return { directory, url: `${server.url.origin}/${name}`, sha256: sumOf(readFileSync(join(directory, "SHA256SUMS"))) };
}

interface Verifier {
  readonly name: string;
  readonly binary: string | Uint8Array;
  /** Throws the user-facing message. The verifier itself comes from a release signed by `owner`. */
  accept(source: string, flags: Pick<ReleaseOptions, "sha256" | "publicKey">): Promise<unknown>;
}

const ownScript = join((await signedRelease("own", "", owner)).directory, "install.sh");
const verifiers: readonly Verifier[] = [
  {
    name: "install.sh",
    binary: "#!/bin/sh\n",
    async accept(source, { sha256, publicKey }) {
      const saved = join(testDirectory(), "agent");
      const flags = [
        "--from",
        source,
        ...(sha256 ? ["--sha256", sha256.toUpperCase()] : []),
        ...(publicKey ? ["--public-key", publicKey] : []),
        "--save-as",
        saved,
      ];
      const { code, stderr } = await run(["sh", ownScript, ...flags], { env: { TMPDIR: root, no_proxy: "127.0.0.1" } });
      expect(existsSync(saved)).toBe(code === 0);
      if (code !== 0) throw new Error(stderr);
    },
  },
  {
    name: "agent upgrade",
    binary: elf(62),
    accept: (source, flags) =>
      readRelease(source, {
        ...flags,
        ownKey: formatPublicKey(owner),
        architectures: undefined,
        directory: testDirectory(),
        signal: new AbortController().signal,
        onProgress: () => undefined,
      }),
  },
];

const noTools = ["curl", "openssl"].map((binary) => !Bun.which(binary) && `${binary} is not installed`);

describe.skipIf(cannotRun(...noTools)).each([...verifiers])("the signature for $name", ({ name, binary, accept }) => {
  const make = (kind: string, key: KeyObject | undefined) => signedRelease(`${name.at(0)}-${kind}`, binary, key);

  test("by the built-in key is sufficient, even over plain HTTP", async () => {
    const { directory, url } = await make("good", owner);
    for (const source of [directory, url]) await accept(source, {});
    await expect(accept(url, { publicKey: formatPublicKey(forger) })).rejects.toThrow("may be forged");
    await expect(accept(url, { publicKey: "key.pem" })).rejects.toThrow("begin with MCow");
    const single = join(directory, `agent-linux-${architecture}`);
    await expect(accept(single, { publicKey: formatPublicKey(owner) })).rejects.toThrow("needs a release directory");
  });

  test("by another key is rejected, unless the user specifies that key or the checksum", async () => {
    const { directory, url, sha256 } = await make("forged", forger);
    for (const source of [directory, url]) await expect(accept(source, {})).rejects.toThrow("may be forged");
    await accept(url, { publicKey: formatPublicKey(forger) });
    await accept(url, { sha256 });
    await expect(accept(url, { sha256, publicKey: formatPublicKey(owner) })).rejects.toThrow("may be forged");
  });

  test("cannot be stripped, truncated, or reused for other checksums", async () => {
    await expect(accept((await make("stripped", undefined)).url, {})).rejects.toThrow("is not signed.");
    const cut = await make("cut", owner);
    writeFileSync(join(cut.directory, "SHA256SUMS.sig"), "");
    await expect(accept(cut.url, {})).rejects.toThrow("may be forged");
    const changed = await make("changed", owner);
    appendFileSync(join(changed.directory, "SHA256SUMS"), "\n");
    await expect(accept(changed.url, {})).rejects.toThrow("may be forged");
  });

  test("does not cover a modified binary", async () => {
    const { directory } = await make("patched", owner);
    appendFileSync(join(directory, `agent-linux-${architecture}`), "#");
    await expect(accept(directory, {})).rejects.toThrow("it is corrupt");
  });
});
