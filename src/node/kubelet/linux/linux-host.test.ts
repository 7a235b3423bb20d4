import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import * as promises from "node:fs/promises";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { join } from "node:path";
import type { VolumeFile } from "../host.ts";
import { createLinuxHost } from "./linux-host.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";

let directory: string;
let host: ReturnType<typeof createLinuxHost>;

beforeAll(() => {
  directory = testDirectory();
  host = createLinuxHost({ directory });
});

afterAll(async () => {
  await host.removeTree(directory);
});

const file = (path: string, text: string, mode = 0o644): VolumeFile => ({
  path,
  content: new TextEncoder().encode(text),
  mode,
});
const modeOf = (path: string) => (statSync(path).mode & 0o7777).toString(8);

describe("atomically written volumes", () => {
  const visible = (volume: string) =>
    Object.fromEntries(
      readdirSync(volume)
        .filter((name) => !name.startsWith(".."))
        .map((name) => [
          name,
          statSync(join(volume, name)).isFile() ? readFileSync(join(volume, name), "utf8") : "directory",
        ]),
    );

  test("contain exactly the given files, behind one symlink that is replaced", async () => {
    const volume = join(directory, "atomic");
    await host.writeVolume(volume, [file("a", "1"), file("sub/b", "2", 0o400)], {});
    expect(visible(volume)).toEqual({ a: "1", sub: "directory" });
    expect(readlinkSync(join(volume, "a"))).toBe("..data/a");
    expect(readFileSync(join(volume, "sub/b"), "utf8")).toBe("2");
    expect([modeOf(join(volume, "a")), modeOf(join(volume, "sub/b")), modeOf(volume)]).toEqual(["644", "400", "777"]);
    const first = readlinkSync(join(volume, "..data"));

    await host.writeVolume(volume, [file("a", "1"), file("sub/b", "2", 0o400)], {});
    expect(readlinkSync(join(volume, "..data"))).toBe(first);

    await host.writeVolume(volume, [file("a", "new"), file("c", "3")], {});
    expect(visible(volume)).toEqual({ a: "new", c: "3" });
    expect(readdirSync(volume).filter((name) => name.startsWith("..2"))).toEqual([
      readlinkSync(join(volume, "..data")),
    ]);

    await host.writeVolume(volume, [], {});
    expect(visible(volume)).toEqual({});
  });

  test("are rewritten when a mode changes, or a file becomes a directory", async () => {
    const volume = join(directory, "modes");
    await host.writeVolume(volume, [file("a", "1")], {});
    await host.writeVolume(volume, [file("a", "1", 0o600)], {});
    expect(modeOf(join(volume, "a"))).toBe("600");
    await host.writeVolume(volume, [file("a/b", "1")], {});
    expect(readFileSync(join(volume, "a/b"), "utf8")).toBe("1");
  });

  test("keep the mount points of other volumes", async () => {
    const volume = join(directory, "nested");
    await host.writeVolume(volume, [file("a", "1")], {});
    await host.resolveBelow(volume, "inner");
    await host.writeVolume(volume, [file("b", "2")], {});
    expect(visible(volume)).toEqual({ b: "2", inner: "directory" });
  });

  test("reject paths outside the volume", async () => {
    for (const path of ["../x", "/x", "a/../../x", "..data", ""]) {
      await expect(host.writeVolume(join(directory, "bad"), [file(path, "x")], {})).rejects.toThrow("invalid path");
    }
  });

  test.skipIf(cannotRun(noRoot))("apply the volume's ownership to their files", async () => {
    const volume = join(directory, "owned");
    await host.writeVolume(volume, [{ ...file("a", "1", 0o440), isPrivate: true }, file("b", "2")], {
      uid: 1000,
      gid: 2000,
    });
    expect([statSync(join(volume, "b")).uid, statSync(volume).gid, modeOf(volume)]).toEqual([0, 2000, "2777"]);
    const { uid, gid } = statSync(join(volume, "a"));
    expect([uid, gid, modeOf(join(volume, "a"))]).toEqual([1000, 2000, "440"]);
    const data = join(volume, readlinkSync(join(volume, "..data")));
    expect([statSync(data).gid, modeOf(data)]).toEqual([2000, "2755"]);
  });

  test("recreate symlinks that are missing after a crash", async () => {
    const volume = join(directory, "interrupted");
    await host.writeVolume(volume, [file("a", "1")], {});
    await promises.unlink(join(volume, "a"));
    await host.writeVolume(volume, [file("a", "1")], {});
    expect(readFileSync(join(volume, "a"), "utf8")).toBe("1");
  });
});

test("reads the tail of a file", async () => {
  writeFileSync(join(directory, "message"), "head tail");
  expect(new TextDecoder().decode(await host.readFile(join(directory, "message"), 4, "end"))).toBe("tail");
});

test("a subPath can be below the host's root, and can be created by two pods at once", async () => {
  const path = join(directory, "contended");
  const resolve = () => host.resolveBelow("/", path);
  expect(await Promise.all([resolve(), resolve()])).toEqual([path, path]);
});

test("fsGroup continues after a failed chown, and handles non-UTF-8 file names", async () => {
  const volume = join(directory, "squashed");
  const path = Buffer.concat([Buffer.from(`${volume}/`), Buffer.of(0xe9)]);
  mkdirSync(volume);
  writeFileSync(path, "", { mode: 0o600 });
  using chown = spyOn(promises, "chown").mockRejectedValue(Object.assign(new Error(), { code: "EPERM" }));
  await host.setGroup(volume, 2000);
  expect([chown.mock.calls.length, statSync(path).mode & 0o777]).toEqual([2, 0o660]);
});

describe("subpaths", () => {
  test("are created with the owner and mode of their parent", async () => {
    const root = join(directory, "sub");
    await host.makeDirectory(root, 0o777);
    expect(await host.resolveBelow(root, "x/y")).toBe(join(root, "x/y"));
    expect(modeOf(join(root, "x/y"))).toBe("777");
    writeFileSync(join(root, "file"), "");
    expect(await host.resolveBelow(root, "file")).toBe(join(root, "file"));
  });

  test("follow symlinks within the volume only", async () => {
    const root = join(directory, "links");
    mkdirSync(join(root, "in"), { recursive: true });
    symlinkSync("in", join(root, "inside"));
    symlinkSync("/etc", join(root, "outside"));
    symlinkSync("/nowhere/at/all", join(root, "dangling"));
    expect(await host.resolveBelow(root, "inside/new")).toBe(join(root, "in/new"));
    await expect(host.resolveBelow(root, "outside")).rejects.toThrow("leads out of the volume");
    await expect(host.resolveBelow(root, "outside/passwd")).rejects.toThrow("leads out of the volume");
    await expect(host.resolveBelow(root, "dangling")).rejects.toThrow("dangling");
  });

  test.skipIf(cannotRun(noRoot))("cannot escape the volume through a symlink race", async () => {
    const root = join(directory, "swapped");
    const outside = join(directory, "elsewhere");
    for (const path of [join(root, "d/sub"), join(outside, "sub")]) mkdirSync(path, { recursive: true });
    chmodSync(outside, 0o700);
    const script = `cd ${root}; while :; do mv d e; ln -s ${outside} d; rm d; mv e d; done`;
    const swapper = Bun.spawn(["sh", "-c", script], { stdio: ["ignore", "ignore", "ignore"] });
    try {
      // In this order, because `setGroup` visits each directory that `resolveBelow` has made.
      for (let round = 0; round < 200; round++) await host.setGroup(root, 4321).catch(() => {});
      for (let round = 0; round < 200; round++) await host.resolveBelow(root, `d/new-${round}`).catch(() => {});
    } finally {
      swapper.kill();
      await swapper.exited;
    }
    expect(readdirSync(outside)).toEqual(["sub"]);
    expect([statSync(outside).gid, modeOf(outside), statSync(join(outside, "sub")).gid]).toEqual([0, "700", 0]);
  });
});

test("hostPath volumes are validated or created according to their type", async () => {
  const path = (name: string) => join(directory, "hostpath", name);
  await host.prepareHostPath(path("dir"), "DirectoryOrCreate");
  expect(modeOf(path("dir"))).toBe("755");
  await host.prepareHostPath(path("file"), "FileOrCreate");
  for (const name of ["file", "anything"]) await host.prepareHostPath(path(name), "");
  expect(modeOf(path("anything"))).toBe("755");
  const wrong = [
    ["file", "Directory", "is not a directory"],
    ["dir", "File", "is not a file"],
    ["missing", "Directory", "is not a directory"],
    ["file", "Socket", "is not a socket"],
    ["file", "BlockDevice", "is not a block device"],
  ] as const;
  for (const [name, type, why] of wrong) {
    await expect(host.prepareHostPath(path(name), type)).rejects.toThrow(
      `hostPath type check failed: ${path(name)} ${why}`,
    );
  }
  await host.prepareHostPath("/dev/null", "CharDevice");
});

test.skipIf(cannotRun(noRoot))(
  "tmpfs volumes are mounted once with a size limit, and unmounted with their tree",
  async () => {
    const path = join(directory, "memory", "volume");
    await host.makeDirectory(path, 0o777);
    await host.mountTmpfs(path, { sizeBytes: 1024 * 1024 });
    await host.mountTmpfs(path, { sizeBytes: 1024 * 1024 });
    const mounts = () =>
      readFileSync("/proc/self/mountinfo", "utf8")
        .split("\n")
        .filter((line) => line.includes(path));
    expect(mounts()).toHaveLength(1);
    expect(mounts()[0]).toContain("tmpfs");
    expect(await host.storage.mountOptionsOf(path)).toEqual(["rw", "relatime"]);
    expect(modeOf(path)).toBe("1777");
    expect(() => writeFileSync(join(path, "big"), new Uint8Array(2 * 1024 * 1024))).toThrow("ENOSPC");
    await host.removeTree(join(directory, "memory"));
    expect(mounts()).toEqual([]);
    expect(() => lstatSync(path)).toThrow("ENOENT");
  },
);

test.skipIf(cannotRun(noRoot))(
  "fsGroup is applied recursively, even through a symlinked root, but not to symlink targets inside it",
  async () => {
    const root = join(directory, "group");
    mkdirSync(join(root, "sub"), { recursive: true });
    writeFileSync(join(root, "sub/file"), "");
    chmodSync(join(root, "sub/file"), 0o600);
    const outside = join(directory, "outside");
    writeFileSync(outside, "");
    symlinkSync(outside, join(root, "link"));
    await host.setGroup(root, 4321);
    expect([statSync(root).gid, modeOf(join(root, "sub"))]).toEqual([4321, "2775"]);
    expect([statSync(join(root, "sub/file")).gid, modeOf(join(root, "sub/file"))]).toEqual([4321, "660"]);
    expect(statSync(outside).gid).toBe(0);
    symlinkSync(root, join(directory, "group-link"));
    await host.setGroup(join(directory, "group-link"), 4322);
    expect([statSync(join(root, "sub/file")).gid, statSync(outside).gid]).toEqual([4322, 0]);
  },
);

test("files are read up to a limit, and missing files give undefined", async () => {
  await host.writeFile(join(directory, "f/x"), "0123456789", 0o666);
  expect(modeOf(join(directory, "f/x"))).toBe("666");
  expect(new TextDecoder().decode(await host.readFile(join(directory, "f/x"), 4))).toBe("0123");
  expect(await host.readFile(join(directory, "nope"), 4)).toBeUndefined();
  expect(await host.readFile(join(directory, "nope"))).toBeUndefined();
  expect(await host.list(join(directory, "nope"))).toEqual([]);
  const before = statSync(join(directory, "f/x")).ino;
  await host.writeFileInPlace(join(directory, "f/x"), "new", 0o644);
  expect(statSync(join(directory, "f/x")).ino).toBe(before);
});

test("reports plausible machine information", async () => {
  const machine = await host.machine();
  expect(machine.operatingSystem).toBe("linux");
  expect(machine.cpus).toBeGreaterThan(0);
  expect(machine.memoryBytes).toBeGreaterThan(0);
  expect(machine.diskBytes).toBeGreaterThan(0);
  expect(machine.bootId).toMatch(/^[0-9a-f-]{36}$/);
});

describe("network probes", () => {
  test("HTTP probes handle status, headers, limits, redirects, and upstream's error messages", async () => {
    const seen: Headers[] = [];
    await using server = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      fetch: (request) => {
        seen.push(request.headers);
        const { pathname } = new URL(request.url);
        if (pathname === "/big") return new Response("x".repeat(100_000));
        if (pathname === "/moved") return new Response("", { status: 302, headers: { Location: "/there" } });
        if (pathname === "/slow") return new Promise<Response>(() => undefined);
        return new Response("fine", { status: pathname === "/bad" ? 503 : 200 });
      },
    });
    const base = `http://127.0.0.1:${server.port}`;
    const headers = [
      { name: "Host", value: "example.com" },
      { name: "X-Probe", value: "1" },
    ];
    const get = (path: string, timeoutMs = 30_000) => host.httpGet({ url: base + path, headers, timeoutMs });
    expect(await get("/ok")).toEqual({ status: 200, body: "fine" });
    expect([seen[0]!.get("host"), seen[0]!.get("x-probe")]).toEqual(["example.com", "1"]);
    expect((await get("/bad")).status).toBe(503);
    expect((await get("/big")).body.length).toBe(10 * 1024);
    expect(await get("/moved")).toMatchObject({ status: 302, location: "/there" });
    await expect(get("/slow", 50)).rejects.toThrow(
      `Get "${base}/slow": context deadline exceeded (Client.Timeout exceeded while awaiting headers)`,
    );
    const url = "http://127.0.0.1:1/x";
    await expect(host.httpGet({ url, headers: [], timeoutMs: 30_000 })).rejects.toThrow(
      `Get "${url}": dial tcp 127.0.0.1:1: connect: connection refused`,
    );
  });

  test.each([
    ["lines without CR", "HTTP/1.1 200 OK\n\nok"],
    ["more bytes than announced", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok and more\n"],
  ])("HTTP probes accept a response with %s", async (_title, answer) => {
    let asked = "";
    using server = Bun.listen({
      port: 0,
      hostname: "127.0.0.1",
      socket: {
        data: (socket, bytes) => {
          asked += bytes.toString();
          socket.end(answer);
        },
      },
    });
    const headers = ["1", "2"].map((value) => ({ name: "X", value }));
    const url = `http://127.0.0.1:${server.port}/`;
    expect(await host.httpGet({ url, headers, timeoutMs: 30_000 })).toEqual({ status: 200, body: "ok" });
    expect(asked).toContain("X: 1\r\nX: 2\r\n");
  });

  test("TCP probes check that a port accepts connections", async () => {
    using server = Bun.listen({ port: 0, hostname: "127.0.0.1", socket: { data: () => undefined } });
    await host.connectTcp({ host: "127.0.0.1", port: server.port, timeoutMs: 30_000 });
    await expect(host.connectTcp({ host: "127.0.0.1", port: 1, timeoutMs: 30_000 })).rejects.toThrow(
      "dial tcp 127.0.0.1:1: connect: connection refused",
    );
  });

  test("a gRPC probe does not buffer a large response", async () => {
    const server = createHttp2Server();
    server.on("stream", (stream: ServerHttp2Stream) => {
      // The probe resets the stream.
      stream.on("error", () => undefined);
      stream.respond({ ":status": 200, "content-type": "application/grpc" });
      stream.end(Buffer.alloc(1024 * 1024));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as { port: number };
    try {
      const check = host.checkGrpc({ host: "127.0.0.1", port, service: "", timeoutMs: 30_000 });
      await expect(check).rejects.toThrow("response is larger than");
    } finally {
      server.close();
    }
  });

  test("gRPC probes use the health service", async () => {
    const bodies: Buffer[] = [];
    const server = createHttp2Server();
    server.on("stream", (stream: ServerHttp2Stream, headers) => {
      const chunks: Buffer[] = [];
      stream.on("data", (chunk: Buffer) => chunks.push(chunk));
      stream.on("end", () => {
        bodies.push(Buffer.concat(chunks));
        expect(headers[":path"]).toBe("/grpc.health.v1.Health/Check");
        const isUnknown = Buffer.concat(chunks).includes("unknown");
        stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": isUnknown ? "5" : "0" }));
        stream.end(isUnknown ? undefined : Buffer.from([0, 0, 0, 0, 2, 8, 1]));
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as { port: number };
    try {
      const check = (service: string) => host.checkGrpc({ host: "127.0.0.1", port, service, timeoutMs: 30_000 });
      expect(await check("")).toBe(1);
      expect(await check("web")).toBe(1);
      expect(bodies.map((body) => [...body])).toEqual([
        [0, 0, 0, 0, 0],
        [0, 0, 0, 0, 5, 10, 3, 119, 101, 98],
      ]);
      await check("x".repeat(200));
      expect([...bodies[2]!.subarray(5, 8)]).toEqual([10, 200, 1]);
      await expect(check("unknown")).rejects.toThrow("service unknown");
    } finally {
      server.close();
    }
  });
});
