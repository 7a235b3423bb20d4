/**
 * Mounts NFS volumes in a VM, because the test machine's kernel may lack a client. The kernel's server runs in a network
 * namespace of the same VM, and disappears when its link goes down.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipReason } from "../e2e/harness.ts";
import { busyboxImage, busyboxTar } from "../e2e/images.ts";
import { agentPath } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const share = { server: "192.0.2.2", path: "/srv/share" };

/** Deletes the mount helpers, because kubun must not need them. */
const startServer = `
  rm -f /sbin/mount.nfs* /usr/sbin/mount.nfs*
  grep -q _rpc /etc/passwd || echo _rpc:x:100:100::/run/rpcbind:/bin/false >> /etc/passwd
  mkdir -p ${share.path} /run/rpcbind /var/lib/nfs/v4recovery
  chown 100 /run/rpcbind
  touch /var/lib/nfs/etab
  echo '${share.path} *(rw,sync,no_root_squash,no_subtree_check,fsid=1)' > /etc/exports
  modprobe nfsd
  ip netns add nas
  ip link add nas up type veth peer name eth0 netns nas
  ip address add 192.0.2.1/24 dev nas
  ip netns exec nas sh -ec '
    ip link set lo up; ip link set eth0 up; ip address add ${share.server}/24 dev eth0
    mount -t nfsd nfsd /proc/fs/nfsd
    rpcbind; exportfs -r; rpc.mountd; rpc.nfsd --grace-time 10 --lease-time 10 2' >/dev/null`;

const podOf = (name: string, volume: object) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec: {
    terminationGracePeriodSeconds: 0,
    volumes: [{ name: "data", ...volume }],
    containers: [
      {
        name,
        image: busyboxImage,
        command: ["sleep", "1000000"],
        volumeMounts: [{ name: "data", mountPath: "/data" }],
      },
    ],
  },
});

/** Returns a volume, its claim, and a pod with the same name. */
function claimed(name: string, version: string): readonly object[] {
  const common = { accessModes: ["ReadWriteMany"], storageClassName: "" };
  const size = { storage: "1Gi" };
  const objectOf = (kind: string, spec: object) => ({
    apiVersion: "v1",
    kind,
    metadata: { name },
    spec: { ...common, ...spec },
  });
  return [
    objectOf("PersistentVolume", {
      capacity: size,
      nfs: share,
      mountOptions: [`nfsvers=${version}`, "hard", "timeo=20"],
    }),
    objectOf("PersistentVolumeClaim", { resources: { requests: size }, volumeName: name }),
    podOf(name, { persistentVolumeClaim: { claimName: name } }),
  ];
}

describe.skipIf(cannotRun(skipReason, noVirtualMachine(), noTool("guest-nfs")))("NFS volumes", () => {
  let machine: VirtualMachine;
  const until = (what: string, script: string) =>
    eventually(what, () => machine.sh(`${script} && echo done`), emulationMsMax / 3, 3_000);
  const apply = (...items: object[]) =>
    machine.sh(`echo '${JSON.stringify({ apiVersion: "v1", kind: "List", items })}' | agent apply -f -`);
  const inPod = (pod: string, script: string) => machine.sh(`agent exec ${pod} -- sh -c '${script}'`);
  const untilRunning = (pod: string) => until(`${pod} runs`, `agent exec ${pod} -- true`);
  const setServer = (state: "up" | "down") => machine.sh(`ip -netns nas link set eth0 ${state}`);

  beforeAll(async () => {
    const tar = join(testDirectory(), "busybox.tar");
    writeFileSync(tar, await busyboxTar());
    const files = { "/root/agent": agentPath, "/root/busybox.tar": tar };
    machine = await VirtualMachine.boot({ files, memoryMebibytes: 1536, tools: ["guest-nfs"] });
    await machine.sh(startServer);
    await machine.sh(`/root/agent install; agent image import /root/busybox.tar --name ${busyboxImage}`);
  }, emulationMsMax);

  afterAll(() => machine?.[Symbol.asyncDispose]());

  test(
    "pods share files through an inline volume, and through PVCs with NFS versions 3 and 4",
    async () => {
      await apply(podOf("inline", { nfs: share }), ...claimed("v3", "3"), ...claimed("v4", "4.1"));
      await until("status explains that version 3 needs nolock", "{ agent status || true; } | grep -q nolock");
      await machine.sh(`agent patch pv v3 -p '{"spec":{"mountOptions":["nfsvers=3","nolock"]}}'`);
      for (const pod of ["inline", "v3", "v4"]) {
        await untilRunning(pod);
        await inPod(pod, `echo ${pod} >> /data/log`);
      }
      expect(await inPod("v3", "cat /data/log; grep /data /proc/mounts")).toMatch(/^inline\nv3\nv4\n.*vers=3,/);
      expect(await inPod("v4", "grep /data /proc/mounts")).toContain("vers=4.1,");
      await until("no problems", "agent status");
    },
    emulationMsMax,
  );

  test(
    "while the server is gone, status reports it and other pods start; a blocked write finishes when it returns",
    async () => {
      await setServer("down");
      await inPod("v4", "(echo late >> /data/log) >/dev/null 2>&1 &");
      await apply(podOf("unrelated", { emptyDir: {} }));
      await untilRunning("unrelated");
      await until("status names the share", "{ agent status || true; } | grep -q 'NFS share does not answer'");
      await setServer("up");
      await until("the write has finished", `grep -q late ${share.path}/log`);
      await until("no problems", "agent status");
    },
    emulationMsMax,
  );

  test(
    "a node reboots with stale mounts, and its pods start when the server is back",
    async () => {
      await setServer("down");
      await machine.reboot();
      await untilRunning("unrelated");
      await machine.sh(startServer);
      for (const pod of ["inline", "v3", "v4"]) await untilRunning(pod);
      expect(await inPod("v4", "cat /data/log")).toBe("inline\nv3\nv4\nlate\n");
      await until("no problems", "agent status");
    },
    emulationMsMax,
  );
});
