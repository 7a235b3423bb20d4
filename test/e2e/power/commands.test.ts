/**
 * Cuts the power after each command that reports success. An immediate cut loses renames and deletions. A cut after 7
 * s, when the journal is written but the data is not, leaves files of the right size filled with zeros.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Secret } from "#api/types/core.v1.ts";
import type { Agent } from "#lab/chaos/index.ts";
import { withoutMirrorSuffix } from "#lib/base/io.ts";
import { eventually } from "../../support/eventually.ts";
import { buildImage, fakeRegistry, serveImage, sha256, tarOf } from "../../support/registry.ts";
import { cannotRun } from "../../support/skip.ts";
import { hasRow, Machines, skipReason, waitMs } from "./machines.ts";

const journalCommitMs = 7_000;
const secrets = "/api/v1/namespaces/default/secrets";

interface Outcome {
  /** These files and directories must be the same after the cut, before any agent can repair them. */
  readonly paths?: readonly string[];
  /** Runs after the reboot. */
  readonly check?: () => Promise<void>;
}

/** `id` makes names unique to a run. */
type Command = (id: string) => Promise<Outcome>;

describe.skipIf(cannotRun(skipReason))("a power cut loses nothing", () => {
  let machines: Machines;
  let running: readonly Agent[];
  const inData = (agent: Agent, ...paths: string[]) => paths.map((path) => join(agent.dataDirectory, path));
  const imageFiles = () =>
    inData(machines.m1, "runtime/images/records", "runtime/images/layers", "runtime/images/blobs");
  const onM1 = (...words: string[]) => machines.local(machines.m1, ...words);
  const idOf = async (name: string) => (await machines.imagesOn(machines.m1)).get(name);
  const importImage = async (name: string, version: string) =>
    onM1("image", "import", await machines.archive(version), "--name", name);
  const keepsImage = async (name: string): Promise<Outcome> => {
    const id = await idOf(name);
    expect(id).toBeString();
    return { paths: imageFiles(), check: async () => expect(await idOf(name)).toBe(id) };
  };

  const commandsOfOneNode: Readonly<Record<string, Command>> = {
    async "image import of a new version"(id) {
      for (const version of ["old", "new"]) await importImage(`kubun.local/web:${id}`, `${version}-${id}`);
      return keepsImage(`kubun.local/web:${id}`);
    },
    async "image save, rm and load"(id) {
      const name = `kubun.local/saved:${id}`;
      const archive = join(machines.m1.disk!.path, id, "archives/saved.tar");
      await importImage(name, `saved-${id}`);
      await onM1("image", "save", name, "-o", archive);
      await onM1("image", "rm", name);
      await onM1("image", "load", archive);
      return { ...(await keepsImage(name)), paths: [archive, ...imageFiles()] };
    },
    async "image rm"(id) {
      await importImage(`kubun.local/gone:${id}`, `gone-${id}`);
      const record = `runtime/images/records/${(await idOf(`kubun.local/gone:${id}`))!.slice("sha256:".length)}.json`;
      await onM1("image", "rm", `kubun.local/gone:${id}`);
      return { paths: inData(machines.m1, record) };
    },
    async "image pull"(id) {
      const image = buildImage([tarOf(`echo ${id} > version`)]);
      using registry = machines.m1.machine.run(() => fakeRegistry(serveImage(image).content));
      await onM1("image", "pull", `${registry.host}/x:1`);
      return keepsImage(`${registry.host}/x:1`);
    },
    async "encryption rotate"(id) {
      await machines.api("POST", secrets, { metadata: { name: id }, data: { key: btoa(id) } });
      await onM1("encryption", "rotate");
      return {
        check: async () =>
          expect((await machines.api<Secret>("GET", `${secrets}/${id}`)).data).toEqual({ key: btoa(id) }),
      };
    },
    async "snapshot save"(id) {
      const path = join(machines.m1.disk!.path, id, "snapshots/store.db");
      await onM1("snapshot", "save", path);
      return { paths: [path] };
    },
    async "encryption export"(id) {
      const path = join(machines.m1.disk!.path, `${id}.keys`);
      await onM1("encryption", "export", path);
      return { paths: [path] };
    },
    async "certs rotate"() {
      await onM1("certs", "rotate");
      return { paths: inData(machines.m1, "pki", "admin.kubeconfig") };
    },
  };

  const commandsOfTwoNodes: Readonly<Record<string, Command>> = {
    async "backup create"() {
      const target = join(machines.m1.disk!.path, "backups/repository");
      const password = join(machines.directory, "password");
      await Bun.write(password, "a password of the test");
      await machines.m1.run(["backup", "create", "--to", target, "--password-file", password]);
      return { paths: [join(target, "data"), join(target, "snapshots"), join(target, "index"), join(target, "keys")] };
    },
    async "volume move"(id) {
      await eventually("the pod writes", () => machines.writeRow(id).then(() => true), waitMs);
      const from = await machines.volume();
      const to = machines.agents.find((agent) => agent !== from.agent)!;
      await machines.m1.run(["volume", "move", "data", "--to", to.name]);
      expect(existsSync(from.path)).toBe(false);
      async function check(): Promise<void> {
        const { agent, path } = await machines.volume();
        expect([agent.name, hasRow(path, id), existsSync(from.path)]).toEqual([to.name, true, false]);
      }
      return { paths: [from.path, `${from.path}.label`], check };
    },
  };

  /** Returns the digest of each file at or below the paths. */
  const contentsOf = (paths: readonly string[]) =>
    paths.map((path) => {
      if (!existsSync(path)) return { path, files: "absent" };
      const isDirectory = statSync(path).isDirectory();
      const files = isDirectory ? [...new Bun.Glob("**").scanSync({ cwd: path, absolute: true })] : [path];
      // A mirror is not synced. A torn one fails its checksum, and is written again.
      const durable = files.filter((file) => file === withoutMirrorSuffix(file));
      return { path, files: Object.fromEntries(durable.map((file) => [file, sha256(readFileSync(file))])) };
    });

  async function cutAfter(commands: readonly Command[], id: string, delayMs: number): Promise<void> {
    const outcomes: Outcome[] = [];
    for (const command of commands) outcomes.push(await command(id));
    await Bun.sleep(delayMs);
    const paths = outcomes.flatMap((outcome) => outcome.paths ?? []);
    const before = contentsOf(paths);
    await machines.cut(running);
    const after = contentsOf(paths);
    await machines.boot(running);
    // Unreferenced files may reappear, and are garbage collected again.
    expect(after).toMatchObject(before);
    for (const { check } of outcomes) await check?.();
  }

  function testEach(commands: Readonly<Record<string, Command>>, prefix: string): void {
    Object.entries(commands).forEach(([name, command], index) => {
      test(`immediately after ${name}`, () => cutAfter([command], `${prefix}${index}`, 0), waitMs);
    });
    // A later command would sync an earlier command's files too, so commands that sync the whole disk go first.
    const title = `7 s after ${Object.keys(commands).join(", ")}`;
    test(title, () => cutAfter(Object.values(commands), `${prefix}-late`, journalCommitMs), 2 * waitMs);
  }

  beforeAll(() => {
    machines = new Machines();
    running = [machines.m1];
  });
  afterAll(() => machines[Symbol.asyncDispose](), waitMs);

  test(
    "immediately after the first agent up",
    async () => {
      await machines.m1.start();
      await cutAfter(
        [async () => ({ paths: inData(machines.m1, "pki", "node.json", "encryption.keys", "admin.kubeconfig") })],
        "",
        0,
      );
    },
    waitMs,
  );

  testEach(commandsOfOneNode, "one");

  test(
    "immediately after agent join",
    async () => {
      await machines.deployDatabase();
      await machines.joinSecond();
      running = machines.agents;
      await cutAfter([async () => ({ paths: inData(machines.m2, "pki") })], "", 0);
    },
    waitMs,
  );

  testEach(commandsOfTwoNodes, "two");

  test(
    "the images are intact and the backup is readable, and the status has no problem",
    async () => {
      await onM1("check", "--images");
      await machines.m1.run(["backup", "verify"]);
      await eventually("no problem", () => onM1("status"), waitMs);
    },
    2 * waitMs,
  );
});
