/** Hosts on which the agent inherits process settings that must not reach pods. Each row combines many settings. */
import { expect } from "bun:test";
import { busyboxImage } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import type { Host } from "./host.ts";
import type { HostProfile } from "./profiles.ts";

/** The script runs from a ConfigMap, as a non-root user without `fsGroup`. */
const report = `#!/bin/sh
umask
id -G
echo $(ulimit -s) $(ulimit -f) $(ulimit -t) $(ulimit -v) $(($(ulimit -n) > 1024)) $(($(ulimit -l) > 64))
echo $(grep -E '^(SigBlk|NoNewPrivs|Cpus_allowed_list)' /proc/self/status)
echo $(grep SigIgn /proc/1/status)
echo nice and policy $(cut -d ' ' -f 19,41 /proc/self/stat) $(ionice)
cat /proc/self/oom_score_adj /proc/self/personality
echo $(ls /proc/1/fd)
echo variables $(env | grep -cE '^(TZ|LANG|TMPDIR|BUN_.*|NODE_.*|KUBECONFIG)=')
account=/var/run/secrets/kubernetes.io/serviceaccount
cat /etc/hosts /etc/resolv.conf /etc/hostname /etc/passwd $account/token >/dev/null && echo readable
stat -c '%a %g' / /etc/hosts /etc/resolv.conf /scratch /data
for folder in /scratch /data; do cp $0 $folder/copy; [ -x $folder/copy ] && echo executable; done
grep -E ' /(scratch|data|scripts) ' /proc/mounts | grep -cE 'noexec|nosuid'
ls /host/later
`;

const usualReport = (cpus: string) => `0022
1000
8192 unlimited unlimited unlimited 1 1
SigBlk: 0000000000000000 NoNewPrivs: 0 Cpus_allowed_list: ${cpus}
SigIgn: 0000000000000000
nice and policy 0 0 none: prio 0
1000
00000000
0 1 2
variables 0
readable
755 0
644 0
644 0
777 0
777 0
executable
executable
0
mounted
`;

const witness = [
  { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "witness" }, data: { report } },
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "witness" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  },
  {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "witness" },
    spec: {
      securityContext: { runAsUser: 1000, runAsGroup: 1000 },
      terminationGracePeriodSeconds: 0,
      containers: [
        {
          name: "witness",
          image: busyboxImage,
          command: ["sleep", "100000"],
          volumeMounts: [
            ...["scripts", "scratch", "data"].map((name) => ({ name, mountPath: `/${name}` })),
            { name: "host", mountPath: "/host", mountPropagation: "HostToContainer" },
          ],
        },
      ],
      volumes: [
        { name: "scripts", configMap: { name: "witness", defaultMode: 0o755 } },
        { name: "scratch", emptyDir: {} },
        { name: "data", persistentVolumeClaim: { claimName: "witness" } },
        { name: "host", hostPath: { path: "/run/witness", type: "DirectoryOrCreate" } },
      ],
    },
  },
];

async function expectUsualPod(host: Host): Promise<void> {
  const stdin = JSON.stringify({ apiVersion: "v1", kind: "List", items: witness });
  await host.node.must(["create", "-f", "-"], { stdin });
  await eventually("the pod", () => host.node.must(["exec", "witness", "--", "true"]));
  await host.sh("cd /run/witness; mkdir later; mount -t tmpfs tmpfs later; touch later/mounted");
  const cpus = (await host.sh("grep Cpus_allowed_list /proc/1/status | cut -f 2")).trim();
  expect(await host.node.must(["exec", "witness", "--", "/scripts/report"])).toBe(usualReport(cpus));
}

const strictShell = `
  umask 077
  ulimit -S -n 256; ulimit -S -s 4096; ulimit -S -f 9000000; ulimit -S -t 9000; ulimit -S -l 64
  exec 9</etc/passwd
  mkdir /run/gone; cd /run/gone; rmdir /run/gone
  exec nice -n 3 ionice -c 2 -n 7 chrt --batch 0 setarch -R choom -n 500 -- \\
    taskset -c "$(grep -oP 'Cpus_allowed_list:\\s*\\K\\d+' /proc/1/status)" setpriv --regid 4 --groups 5,6 \\
    env --ignore-signal=CHLD,PIPE,HUP --block-signal=TERM,USR1 --unset=HOME \\
    PATH=/usr/bin TZ=Asia/Seoul LANG=ko_KR.UTF-8 TMPDIR=/none KUBECONFIG=/none \\
    NODE_TLS_REJECT_UNAUTHORIZED=0 NODE_OPTIONS=--require=/none BUN_OPTIONS=--smol \\
    BUN_CONFIG_MAX_HTTP_REQUESTS=1 BUN_CONFIG_VERBOSE_FETCH=curl "$@"`;

const carelessShell = `
  umask 000
  cd /run
  echo HTTPS_PROXY=http://192.0.2.1:1 NODE_TLS_REJECT_UNAUTHORIZED=0 | tr ' ' '\\n' >.env
  echo 'preload = ["/none"]' >bunfig.toml
  exec "$@"`;

async function restart(host: Host, ...launcher: string[]): Promise<void> {
  await host.node.stop();
  host.launcher = launcher;
  await host.node.start();
}

export const inheritanceProfiles: Readonly<Record<string, HostProfile>> = {
  "a strict shell, and a data directory behind a link on a tmpfs that allows no programs": {
    async before(host) {
      host.launcher = ["bash", "-c", strictShell, "bash"];
      await host.sh(`
        mount -o remount,noexec,nosuid,nodev /run
        mkdir -m 700 /run/data; rmdir ${host.node.dataDirectory}; ln -s /run/data ${host.node.dataDirectory}`);
    },
    changes: [
      async (host) => {
        await expectUsualPod(host);
        const variables = await host.sh(`cat /proc/${host.node.agent!.pid}/environ`);
        expect(variables.match(/\b(BUN_|NODE_TLS)\w+/g)).toBeNull();
        expect(await host.node.stop()).toBe(0);
        await host.node.start();
      },
    ],
  },
  "a careless shell, then no_new_privs, and a read-only /proc/sys": {
    before: async (host) => (host.launcher = ["sh", "-c", carelessShell, "sh"]),
    changes: [
      async (host) => {
        // Volumes, layers and pod shared memory have the modes that pods request. The cache belongs to kubectl.
        const ofPods =
          "-name kubectl-cache -o -name volumes -o -name layers -o -name upper -o -name '*.shm' -o -name containers";
        const locations = `${host.node.dataDirectory} /run/kubun`;
        expect(await host.sh(`find ${locations} \\( ${ofPods} \\) -prune -o ! -type l -perm /022 -print`)).toBe("");
      },
      {
        cause: (host) => restart(host, "setpriv", "--no-new-privs"),
        problem: /pods inherit no_new_privs.*start the agent without these restrictions/i,
        async remedy(host) {
          await restart(host);
          await expectUsualPod(host);
        },
      },
      {
        cause: "mount --bind -o ro /proc/sys /proc/sys",
        problem: /sys is read-only.*mount -o remount,rw \/proc\/sys/,
        remedy: "mount -o remount,rw /proc/sys",
      },
      "umount /proc/sys",
    ],
  },
};
