/** Tests `agent volume import` and `export`, as a user who has only the `edit` role in one namespace. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { listExtendedAttributes, setExtendedAttribute } from "#lib/linux/io.ts";
import { mustRun } from "#scripts/run.ts";
import { startDocker } from "../support/docker.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, run, skipReason } from "./harness.ts";
import { busyboxImage, busyboxTar, importBusybox } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("volume import and export", () => {
  const cwd = testDirectory();
  const env: Record<string, string> = { KUBECONFIG: `${cwd}/editor.json` };
  let cluster: Cluster;

  const script = (lines: string) => ["sh", "-ec", `agent() { ${agentPath} "$@"; }; ${lines}`];
  const shell = (lines: string) => mustRun(script(lines), { env, cwd });
  const fails = async (lines: string, message: string) =>
    expect(await run(script(lines), { env, cwd })).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
  const listing = (directory: string) =>
    shell(`cd ${directory}; find . -printf '%p %y %U:%G %m %n %Ts %l\\n' -type f -exec md5sum {} + | sort`);
  const expectOriginal = async (claim: string) => {
    await shell(`rm -rf copy; agent volume export ${claim} copy`);
    expect(await listing("copy")).toBe(await listing("original"));
  };
  const partials = () =>
    readdirSync(`${cluster.dataDirectory}/kubelet/volumes`).filter((name) => name.endsWith(".partial"));

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    const kubectl = (line: string) => cluster.must(line.split(" "));
    await kubectl("create namespace shop");
    await kubectl("-n shop create serviceaccount editor");
    await kubectl("-n shop create rolebinding editor --clusterrole=edit --serviceaccount=shop:editor");
    const config = JSON.parse(await kubectl("config view --raw --minify -o json")) as {
      users: [{ user: object }];
      contexts: [{ context: { namespace: string } }];
    };
    config.users[0].user = { token: (await kubectl("-n shop create token editor")).trim() };
    config.contexts[0].context.namespace = "shop";
    writeFileSync(env["KUBECONFIG"]!, JSON.stringify(config));
    const db = { image: busyboxImage, init: true, command: "sleep 3600", restart: "always", volumes: ["data:/data"] };
    writeFileSync(`${cwd}/compose.yaml`, JSON.stringify({ name: "shop", services: { db }, volumes: { data: {} } }));
    await shell(`mkdir -p original/sub/empty other; echo new > other/new; cd original
      head -c 5000000 /dev/urandom > large; echo row > sub/table; ln sub/table hard; ln -s /etc/passwd soft
      chown -hR 70:71 .; chmod 700 .; chmod 2750 sub; chmod 600 hard; find . -exec touch -hd 2020-01-02 {} +`);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test("the first up adopts an imported volume, which can then be exported but not replaced", async () => {
    await shell("agent volume import data original --size 20Gi; agent compose up --wait");
    expect(await shell("agent compose exec -T db cat /data/hard")).toContain("row");
    await fails("agent volume import data other --yes", "in use by the pod db-");
    await expectOriginal("data");
    await shell("agent compose stop");
  });

  test("an unconfirmed, truncated or oversized import leaves the old files", async () => {
    await fails("agent volume import data other", "add --yes");
    await fails("tar -cC other . | head -c 1536 | agent volume import data - -y", "unexpected end");
    await fails("tar -czC other . | head -c -4 | agent volume import data - -y", "unexpected end");
    await fails("agent volume import small original --size 1Mi", "pass a larger --size");
    await expectOriginal("data");
    expect(partials()).toEqual([]);
  });

  test("archives keep all attributes, and an import replaces all files", async () => {
    await shell("agent volume import small other -y; agent volume export data data.tgz");
    await fails("agent volume export data data.tgz", "exists");
    await shell(
      "agent volume import small data.tgz --size 1Gi -y; mkdir piped; agent volume export small - | tar -xC piped",
    );
    expect(await listing("piped")).toBe(await listing("original"));
  });

  test("extended attributes are kept, but give no privileges on the node or on this machine", async () => {
    mkdirSync(`${cwd}/labeled`);
    writeFileSync(`${cwd}/labeled/file`, "");
    const capability = Buffer.from("0100000200040000000000000000000000000000", "hex");
    for (const name of ["user.note", "trusted.note", "security.capability"])
      setExtendedAttribute(`${cwd}/labeled/file`, name, capability);
    const tar = "tar --xattrs --xattrs-include='*'";
    const namesIn = (directory: string) => listExtendedAttributes(`${cwd}/${directory}/file`).toSorted();
    await shell(`${tar} -cf labeled.tar -C labeled .`);
    for (const [index, source] of ["labeled", "labeled.tar"].entries()) {
      expect(await shell(`agent volume import labeled-${index} ${source} 2>&1`)).toContain('attributes "trusted.note"');
      await shell(`mkdir untarred-${index}; agent volume export labeled-${index} - | ${tar} -xC untarred-${index}`);
      expect(namesIn(`untarred-${index}`)).toEqual(["security.capability", "user.note"]);
    }
    expect(await shell("agent volume export labeled-1 unlabeled 2>&1")).toContain("capabilities were not kept");
    expect(namesIn("unlabeled")).toEqual(["user.note"]);
  });

  test("an import sets the old files aside, and prints the commands that restore and delete them", async () => {
    const runPrinted = async (output: string, verb: string) => {
      const [, line = ""] = new RegExp(`agent (volume ${verb} .*)`).exec(output) ?? [];
      const result = await cluster.cli([...line.split(" "), "--yes"]);
      expect(result).toMatchObject({ code: 0 });
      return result.stdout;
    };
    const countSetAside = async () => (await cluster.cli(["volume", "list"])).stdout.match(/undone +SetAside/g)?.length;
    expect(await shell("agent volume import undone original")).not.toContain("former files");
    const imported = await shell("agent volume import undone other --yes");
    expect(await countSetAside()).toBe(1);

    await runPrinted(await runPrinted(imported, "restore"), "delete");
    await expectOriginal("undone");
    expect(await countSetAside()).toBeUndefined();
  });

  test("no pod starts during an import, and a killed client leaves nothing behind", async () => {
    await using client = Bun.spawn([agentPath, "volume", "import", "data", "-", "-y"], { env, stdin: "pipe" });
    await client.stdin.write(readFileSync(`${cwd}/data.tgz`).subarray(0, 50_000));
    await eventually("the import", async () => partials().length > 0);
    await shell("agent scale deploy/db --replicas 1");
    await eventually("a waiting pod", async () =>
      (await shell("agent get events")).includes("an import of the volume is in progress"),
    );
    client.kill("SIGKILL");
    await shell("agent rollout status deploy/db --timeout 1m");
    await expectOriginal("data");
    expect(partials()).toEqual([]);
    expect(await shell("agent get pods")).not.toContain("volume-transfer");
  });

  test.skipIf(cannotRun(Bun.which("dockerd") ? undefined : "dockerd is not installed"))(
    "copies Docker volumes that are not in use",
    async () => {
      await using daemon = await startDocker();
      env["DOCKER_HOST"] = daemon.host;
      await fails("agent volume import moved docker:old", "Docker has no volume old");
      await shell("agent volume export data docker:old; agent volume import moved docker:old");
      await expectOriginal("moved");
      expect(await shell("docker ps -aq; docker images -q")).toBe("");
      writeFileSync(`${cwd}/base.tar`, await busyboxTar());
      await shell("docker import base.tar base; docker run -d --name db --network none -v old:/data base sleep 3600");
      await fails("agent volume import moved docker:old -y", "docker stop db");
      await shell("docker rm -f db");
    },
  );
});
