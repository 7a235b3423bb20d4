/** Changes the disks of an installed node while pods write, with the commands of the maintenance guide and of status. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RootCauseProblem } from "#api/problems/index.ts";
import { eventually } from "../support/eventually.ts";
import { withConsequences } from "../support/problems.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, skipReason } from "./harness.ts";
import { busyboxImage, busyboxTar } from "./images.ts";
import { noSystemd, SystemdMachine } from "./systemd-machine.ts";

const guide = readFileSync("docs/guides/maintenance.md", "utf8");
const [stopAndCopy = "", mountCopy = "", installCopy = "", acceptDisk = ""] = Array.from(
  guide.matchAll(/disks\.test\.ts runs it"\n(.*?)```/gs),
  ([, commands]) => commands,
);

describe.skipIf(cannotRun(skipReason, noSystemd))("disk changes", () => {
  const machine = new SystemdMachine();
  const directory = testDirectory();
  const sh = (script: string) => machine.must("sh", "-ec", script);
  const until = <T>(what: string, check: () => Promise<T | undefined>) => eventually(what, check, 60_000, 1_000);
  const backUp = () => sh(`agent backup create --to ${directory}/backups --password-file ${directory}/key`);
  const inPod = (pod: string, script: string) =>
    until(`${pod} runs`, () => sh(`agent exec ${pod} -- sh -ec '${script}'`));
  const problems = async () => {
    const { stdout } = await machine.run("agent", "status", "-o", "json");
    return (JSON.parse(stdout) as { problems: RootCauseProblem[] }).problems;
  };
  const problem = (code: string) => until(code, async () => (await problems()).find((each) => each.code === code));
  const rows: Record<string, number> = {};
  /** Adds a row, and checks that all earlier rows are still there. */
  async function write(pod: string): Promise<void> {
    const row = (rows[pod] = (rows[pod] ?? 0) + 1);
    expect(Number(await inPod(pod, `echo > /data/${row}; set /data/*; echo $#`))).toBe(row);
  }

  async function apply(object: object): Promise<void> {
    writeFileSync(join(directory, "object.json"), JSON.stringify({ apiVersion: "v1", ...object }));
    await until("the object is accepted", () => sh(`agent apply -f ${directory}/object.json`));
  }

  function createPod(name: string, volume: object): Promise<void> {
    const command = ["sh", "-c", "trap exit TERM; sleep 9999 & wait"];
    const containers = [{ name, image: busyboxImage, command, volumeMounts: [{ name, mountPath: "/data" }] }];
    return apply({ kind: "Pod", metadata: { name }, spec: { containers, volumes: [{ name, ...volume }] } });
  }

  let usb: string;
  beforeAll(async () => {
    writeFileSync(join(directory, "key"), "correct horse");
    writeFileSync(join(directory, "busybox.tar"), await busyboxTar());
    await machine.boot();
    await machine.mountAtBoot(await machine.addDisk(), "/mnt/ssd");
    usb = await machine.addDisk(64);
    await sh(`mount --mkdir ${usb} /mnt/usb
      ${agentPath} install --no-check --node-name m1 --bind 127.0.0.1 --disable ingress
      agent image import ${directory}/busybox.tar --name ${busyboxImage}
      agent volume include /mnt/usb/files`);
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } } };
    await apply({ kind: "PersistentVolumeClaim", metadata: { name: "db" }, spec });
    await createPod("db", { persistentVolumeClaim: { claimName: "db" } });
    await createPod("files", { hostPath: { path: "/mnt/usb/files" } });
    for (const pod of ["db", "files"]) await write(pod);
  });
  afterAll(() => machine[Symbol.asyncDispose]());

  test("copying the data directory while pods run loses no database row", async () => {
    await sh(stopAndCopy.replace("agent stop", "systemctl stop kubun"));
    await expect(sh(installCopy)).rejects.toThrow("still run from /var/lib/kubun");
    await sh(mountCopy);
    await write("db");
    const { detail, remedy } = await problem("VolumeReplaced");
    expect(detail).toContain("/var/lib/kubun.old/kubelet/volumes/");
    await expect(backUp()).rejects.toThrow("was replaced");

    await sh(`agent stop; ${/"(mv .*?)"/.exec(remedy!)![1]}; systemctl start kubun`);
    await write("db");
    expect((await problems()).map(({ code }) => code)).not.toContain("VolumeReplaced");
  });

  test.each([
    ["a bind mount", mountCopy],
    ["--data-dir", installCopy],
  ])("the guide moves the data directory with %s", async (_, start) => {
    await sh(`agent stop; umount /var/lib/kubun; rm -r /var/lib/kubun.old /etc/fstab
      mv -T /mnt/ssd/kubun /var/lib/kubun; systemctl start kubun`);
    await write("db");
    await sh(stopAndCopy + start);
    await write("db");
    await inPod("db", "timeout 3 nslookup -type=a kubernetes.default.svc.cluster.local");
  });

  test("a pod waits for a disk that is mounted late at boot", async () => {
    await sh("rm -r /var/lib/kubun.old");
    await machine.reboot();
    await write("db");
    expect((await problem("FileSystemMissing")).detail).toContain("the mount /mnt/usb (ext4, UUID=");
    const findPod = async () =>
      withConsequences<RootCauseProblem>(await problems()).find(({ object }) => object.name === "files");
    expect(await until("status reports the pod", findPod)).toMatchObject({
      code: "PodNotStarted",
      detail: expect.stringContaining("/mnt/usb/files belongs on"),
    });
    await expect(backUp()).rejects.toThrow("/mnt/usb/files belongs on");
    expect(await sh("ls /mnt/usb")).toBe("");
    await sh(`mount ${usb} /mnt/usb`);
    await write("files");
  });

  test("a replaced disk is used once it is accepted", async () => {
    const next = await machine.addDisk(64);
    await sh(`agent stop; cp -a /mnt/usb/files /root; umount /mnt/usb
      mount ${next} /mnt/usb; cp -a /root/files /mnt/usb; systemctl start kubun`);
    await problem("FileSystemMissing");
    await sh(acceptDisk);
    await write("files");
    await backUp();
  });

  test("shutdown detects a directory that was replaced while its pod ran", async () => {
    for (const before of ["true", "systemctl stop kubun"]) {
      await sh("cd /mnt/usb; rm -rf original files_stale; mv files original; cp -a original files");
      await write("files");
      await sh(`${before}; agent stop; systemctl start kubun`);
      const { remedy } = await problem("VolumeReplaced");
      await sh(`agent stop; ${/"(mv .*?)"/.exec(remedy!)![1]}; systemctl start kubun`);
      await write("files");
    }
  });

  test("a hung mount blocks only its own pods", async () => {
    await sh("mkdir /root/nas /mnt/nas; systemd-run --unit nas --property Type=forking bindfs /root/nas /mnt/nas");
    await createPod("nas", { hostPath: { path: "/mnt/nas/first" } });
    await write("nas");
    await sh("systemctl kill --signal STOP nas; systemctl restart kubun");
    for (const name of ["a", "b", "c"]) await createPod(name, { hostPath: { path: `/mnt/nas/${name}` } });
    await createPod("other", { emptyDir: {} });
    await write("other");
    expect((await problem("VolumeUnresponsive")).detail).toContain("/mnt/nas/first");
    await sh("agent delete pod a --timeout 1m; systemctl kill --signal CONT nas");
    for (const pod of ["nas", "c"]) await write(pod);
  });
});
