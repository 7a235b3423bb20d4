import { expect } from "bun:test";
import * as fs from "node:fs";
import { Readable } from "node:stream";
import { resourceReferences } from "#api/client/index.ts";
import { volumesMountedReason } from "#api/index.ts";
import * as commands from "#cli/commands/index.ts";
import * as connection from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";
import { fileEntry, type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import { readUntrustedEntries } from "#lib/tar/io.ts";
import * as dockerIo from "#node/runtime/docker/io.ts";
import {
  apiServer,
  ctrlC,
  helpTranscript,
  note,
  pathOf,
  recordCall,
  replace,
  run,
  runEach,
  transcript,
  writeFile,
} from "./harness.ts";
import { add, addClaim, addPod, addVolume, claims, client, pods, remove, setStatus } from "./objects.ts";
import { inTurn, refusal, resultOf } from "./surroundings.ts";

helpTranscript("volume import", "volume export");

const owner = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
const entries: readonly NewTarEntry[] = [
  { type: "directory", name: "bin", mode: 0o2755, ...owner },
  { ...fileEntry("bin/su", 0o4755, Buffer.from("program")), ...owner },
  { type: "hardlink", name: "link", target: "bin/su", mode: 0o755, ...owner },
];
const archiveOf = async (all: readonly NewTarEntry[]) => Buffer.concat(await Array.fromAsync(writeTar(all)));
const archive = await archiveOf(entries);

/** Turns the leading directory into a character device. The name changes too, so that the checksum stays valid. */
function asDevice(tar: Uint8Array): Uint8Array {
  const changed = Buffer.from(tar);
  changed.write("3", 156);
  changed.write("d", 0);
  return changed;
}

async function contentsOf(tar: AsyncIterable<Uint8Array>): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const entry of readUntrustedEntries(tar, () => undefined))
    names.push(entry.type === "hardlink" ? `${entry.name} -> ${entry.target}` : `${entry.type} ${entry.name}`);
  return names;
}

interface Outcome {
  readonly stdout?: readonly (string | Uint8Array)[];
  readonly stderr?: string;
  readonly exit?: () => number;
}

/** Scripts the node's side of a transfer. */
function nodeAnswers(transfer: Outcome, isEmpty = true): void {
  replace(
    connection,
    "runRemoteCommand",
    async (io: Io, _session, path: string, { input, tty }: { input?: AsyncIterable<Uint8Array>; tty: boolean }) => {
      recordCall(`exec ${path}`, { tty, input: input && (await contentsOf(input)) });
      const {
        stdout = [],
        stderr = "",
        exit,
      }: Outcome = path.endsWith("is-empty") ? { stdout: [`${isEmpty}\n`, ""] } : transfer;
      for (const chunk of stdout) await io.write(Buffer.from(chunk), "stdout");
      await io.write(Buffer.from(stderr), "stderr");
      return exit?.() ?? 0;
    },
  );
}

async function transferPod() {
  const pod = (await client.list(pods)).items.findLast(({ metadata }) => metadata.generateName);
  if (pod === undefined) throw new Error("the command has created no pod");
  const { namespace, name, uid } = pod.metadata;
  return { namespace, name, uid };
}

const podReports = (status: object) => async () => {
  const { namespace, name } = await transferPod();
  await setStatus(pods, `${namespace}/${name}`, status);
};
const containerIs = (state?: object) => podReports({ containerStatuses: [{ name: "volume", state }] });

async function mount(): Promise<void> {
  const { namespace, name } = await transferPod();
  const binding = { metadata: { name }, target: { name: "m1" } };
  await (await apiServer()).call("POST", `/api/v1/namespaces/${namespace}/pods/${name}/binding`, binding);
  await containerIs({ waiting: { reason: volumesMountedReason } })();
}

const mounts = { meanwhile: [mount] };

async function addSources(): Promise<void> {
  await addVolume("db", "m1");
  writeFile("a.tar", archive);
  nodeAnswers({});
}

transcript("volume import checks its arguments and the claim before it changes anything", async () => {
  await addSources();
  await addClaim("deleted");
  await remove(claims, "default/deleted");
  await addPod("app", "m1", "used");
  await runEach("volume import", [
    "db_data -",
    "db - --size big",
    "used -",
    "deleted -",
    "db - --node m2",
    "db - --node m1",
    "new - --dry-run",
    "db docker:a.b-c --dry-run -o json",
    "db my_docker:a",
    "db docker:a/b",
  ]);
});

transcript("a new claim is created beside the other volumes of its namespace", async () => {
  await addSources();
  await addClaim("a-pending");
  fs.mkdirSync(pathOf("files"));
  using _socket = Bun.listen({ unix: pathOf("files/socket"), socket: { data() {} } });
  await run("volume import new $DIR/files", mounts);
  await run("volume import sized - --size 2Gi --node m1 -o json", {
    ...mounts,
    io: { streamStdin: () => writeTar(entries) },
  });
  note("The namespace is missing, and then refuses the pod.");
  await run("volume import new - -n shop", { "POST /api/v1/namespaces/shop/pods": refusal(400, "BadRequest") });
});

transcript("files are replaced only with consent, and the node's answer is not trusted", async () => {
  await addSources();
  nodeAnswers({ stdout: ["pv-db.old\n", "other\n"], stderr: "an error: ignored\nsecond line" }, false);
  await runEach("volume import", ["db $DIR/a.tar", "new $DIR/a.tar", "new $DIR/a.tar --yes"], {
    ...mounts,
    answers: ["y"],
  });
  for (const outcome of [
    { stdout: ["a; reboot\n"] },
    { stderr: "error: no space\n", exit: () => 1 },
    { exit: ctrlC },
  ]) {
    nodeAnswers(outcome, false);
    await run("volume import db $DIR/a.tar --yes", mounts);
  }

  let printed = "";
  nodeAnswers({ stderr: "x".repeat(3000) });
  await run("volume import new $DIR/a.tar", {
    ...mounts,
    io: {
      error: (text) => {
        printed += text;
      },
    },
  });
  expect(printed).toBe(`Warning: ${"x".repeat(2000)}\n`);
});

transcript("--size grows a claim before the import, and never shrinks it", async () => {
  await addSources();
  const reports = (status: object) => ({ meanwhile: [() => setStatus(claims, "default/db", status), mount] });
  const command = "volume import db $DIR/a.tar --yes --size";
  await run(`${command} 1Gi`, mounts);
  await run(`${command} 2Gi`, reports({ capacity: { storage: "2Gi" } }));
  await run(`${command} 3Gi`);
  await run(`${command} 4Gi`, reports({ conditions: [{ type: "FileSystemResizePending", status: "True" }] }));
});

transcript("a volume that cannot be mounted is explained by the last warning, and its pod is deleted", async () => {
  await addSources();
  async function warn() {
    const own = { kind: "Pod", ...(await transferPod()) };
    for (const [name, more] of Object.entries({
      a: {},
      b: {},
      c: {},
      d: { type: "Normal" },
      e: { involvedObject: { ...own, uid: "1" } },
    }))
      await add(resourceReferences.events, `default/${name}`, {
        involvedObject: own,
        type: "Warning",
        message: `event ${name}`,
        ...more,
      });
  }
  await run("volume import new - --node m2", { meanwhile: [warn] });
  await run("volume export db -", {
    meanwhile: [containerIs(), containerIs({})],
    "POST /api/v1/namespaces/default/pods": inTurn(refusal(403, "Forbidden"), undefined),
  });
  await run("volume export db -", { meanwhile: [podReports({ phase: "Failed", message: "evicted" })] });
  await run("volume import db $DIR/a.tar --yes", {
    ...mounts,
    "PATCH /api/v1/namespaces/default/persistentvolumeclaims/db": refusal(403, "Forbidden"),
  });
});

transcript("an exported archive keeps everything, and a directory loses setuid bits", async () => {
  await addSources();
  nodeAnswers({ stdout: [archive] });
  fs.mkdirSync(pathOf("b.tar.d"), 0o700);
  const { ino } = fs.statSync(pathOf("b.tar.d"));
  const written: Uint8Array[] = [];
  await runEach("volume export db", ["$DIR/b.tar", "$DIR/b.tgz", "$DIR/b.tar.gz", "$DIR/b.tar.d", "-"], {
    ...mounts,
    io: { write: async (bytes) => void written.push(bytes) },
  });

  expect(Buffer.concat(written)).toEqual(archive);
  expect(fs.readFileSync(pathOf("b.tar"))).toEqual(archive);
  for (const name of ["b.tgz", "b.tar.gz"])
    expect(Buffer.from(Bun.gunzipSync(fs.readFileSync(pathOf(name))))).toEqual(archive);
  const modeOf = (name: string) => (fs.statSync(pathOf(name)).mode & 0o7777).toString(8);
  expect(["b.tar", "b.tar.d/bin", "b.tar.d/bin/su"].map(modeOf)).toEqual(["600", "2755", "755"]);
  expect(fs.statSync(pathOf("b.tar.d"))).toMatchObject({ ino, mode: 0o40700 });
  expect(fs.readdirSync(pathOf("b.tar.d")).toSorted()).toEqual(["bin", "link"]);

  note("A user other than root cannot keep the owners of other users' files.");
  replace(process, "getuid", () => 4242);
  for (const uid of [4242, 4243]) {
    nodeAnswers({ stdout: [await archiveOf([{ ...fileEntry("a", 0o644, Buffer.from("a")), uid }])] });
    await run(`volume export db $DIR/${uid}`, mounts);
  }
});

transcript("a failed export overwrites nothing, and leaves nothing", async () => {
  await addSources();
  await addClaim("pending");
  writeFile("used/file");
  fs.mkdirSync(pathOf("empty.tar"));
  await runEach("volume export", ["db -", "pending $DIR/b", "db $DIR/empty.tar", "db $DIR/used", "db $DIR/used/file"], {
    ...mounts,
    io: { screen: () => ({ rows: 24, columns: 80 }) },
  });
  for (const exit of [() => 1, ctrlC]) {
    nodeAnswers({ stdout: [archive], stderr: "error: a file has changed\n", exit });
    await run("volume export db $DIR/b.tar", mounts);
  }

  note("The archive would fill the disk completely.");
  nodeAnswers({ stdout: [archive] });
  replace(fs, "statfsSync", () => ({ bavail: archive.length / 512, bsize: 512 }));
  await runEach("volume export db", ["$DIR/b.tar", "$DIR/b"], mounts);

  nodeAnswers({ stdout: [asDevice(archive)] });
  await run("volume export db -", mounts);
  expect(fs.readdirSync(pathOf("")).toSorted()).toEqual(["a.tar", "empty.tar", "used"]);
});

/** Scripts a Docker daemon that has only the volume `data`. `users` are the answers to its container listings. */
function scriptDocker(users: readonly object[][], refusesArchives = false): void {
  const missing = Object.assign(new Error("no such volume"), { statusCode: 404 });
  const method =
    (name: string, answer?: unknown) =>
    async (...input: unknown[]) => {
      recordCall(`docker ${name}`, ...input);
      return resultOf(answer, input);
    };
  const listContainers = method("ps", inTurn(...users));
  const container = {
    remove: method("rm"),
    getArchive: method("getArchive", () => Readable.from([archive])),
    async putArchive(tar: Readable, options: object) {
      if (refusesArchives) throw new Error("Docker is full");
      recordCall("docker putArchive", await contentsOf(tar), options);
    },
  };
  replace(dockerIo, "importImage", async (_docker, image, tar) =>
    recordCall("docker import", image, await contentsOf(tar)),
  );
  replace(commands, "connectToUserDocker", () => ({
    getVolume: (name: string) => ({
      inspect: method(`volume inspect ${name}`, name === "data" ? {} : missing),
      remove: method(`volume rm ${name}`, missing),
    }),
    getImage: (name: string) => ({ remove: method(`rmi ${name}`) }),
    listContainers,
    createContainer: method("create", container),
  }));
}

transcript("a Docker volume is imported only if no container uses it before or after it is read", async () => {
  await addSources();
  scriptDocker([[{ Names: ["/db"] }], [], [{ Names: [], Id: "c1" }], []]);
  await runEach("volume import db --yes", ["docker:none", "docker:data", "docker:data", "docker:data"], mounts);
});

transcript("an export creates a new Docker volume, and removes it again after a failure", async () => {
  await addSources();
  scriptDocker([]);
  nodeAnswers({ stdout: [archive] });
  await runEach("volume export db", ["docker:data", "docker:new"], mounts);
  nodeAnswers({ stdout: [archive], stderr: "error: a file has changed\n", exit: () => 1 });
  await run("volume export db docker:new", mounts);
  scriptDocker([], true);
  await run("volume export db docker:new", mounts);
});
