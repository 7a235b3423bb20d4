/**
 * Tests a node on Debian's kernel with systemd and cgroup v2. Emulation is slow, so all tests share one VM and depend
 * on each other, and kubectl runs on the host.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Pod } from "#api/types/core.v1.ts";
import type { StatusReport } from "#features/health/cli/status.ts";
import { mustRun } from "#scripts/run.ts";
import { skipReason } from "../e2e/harness.ts";
import { busyboxImage, busyboxTar } from "../e2e/images.ts";
import { agentPath, kubectlPath } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const mebibyte = 2 ** 20;
const evictionMebibytes = 250;

const podOf = (name: string, script: string, container: object = {}, spec: object = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [{ name, image: busyboxImage, command: ["sh", "-c", script], ...container }],
    ...spec,
  },
});

const application = [
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Mi" } } },
  },
  podOf(
    "web",
    "echo start >> /data/index.html; exec httpd -f -p 8080 -h /data",
    { resources: { limits: { cpu: "200m", memory: "32Mi" } }, volumeMounts: [{ name: "data", mountPath: "/data" }] },
    { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
  ),
  // It has no requests, so it is the first to be evicted after a pod that uses more.
  podOf("client", "exec sleep 100000"),
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "web" },
    spec: { selector: { app: "web" }, ports: [{ port: 80, targetPort: 8080 }] },
  },
];

describe.skipIf(cannotRun(skipReason, noVirtualMachine(), noTool("guest-apparmor")))("with cgroup v2", () => {
  const directory = testDirectory();
  const kubeconfig = join(directory, "kubeconfig");
  let machine: VirtualMachine;

  const step = (title: string, body: () => Promise<void>) => test(title, body, emulationMsMax);
  const until = <T>(what: string, probe: () => Promise<T | undefined | false>) =>
    eventually(what, probe, emulationMsMax / 3, 4_000);
  const kubectl = (words: readonly string[], stdin = "") =>
    mustRun([kubectlPath!, `--server=https://127.0.0.1:${machine.outsidePort(6443)}`, ...words], {
      stdin,
      env: { KUBECONFIG: kubeconfig, KUBECACHEDIR: directory },
    });
  const raw = (path: string) => kubectl(["get", "--raw", path]);
  const create = (...items: readonly object[]) =>
    kubectl(["create", "--validate=false", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  const inPod = (name: string, script: string) => kubectl(["exec", name, "--", "sh", "-ec", script]);
  const statusOf = async (name: string) =>
    (JSON.parse(await raw(`/api/v1/namespaces/default/pods/${name}`)) as Pod).status!;
  const untilPhase = (name: string, phase: string) =>
    until(`${name} is ${phase}`, () => statusOf(name).then((status) => status.phase === phase && status));
  const answerOfWeb = () => until("the Service answers", () => inPod("client", "timeout 10 wget -qO- http://web"));
  const processesOfPods = () => machine.sh("busybox pidof httpd sleep || true");
  const limitsOfWeb = () => inPod("web", "cd /sys/fs/cgroup; cat cpu.max memory.max memory.swap.max");
  const limits = `20000 100000\n${32 * mebibyte}\n0\n`;

  async function expectNoProblems(): Promise<void> {
    await until("no problems", async () => {
      const { healthy, problems } = JSON.parse((await machine.run("agent status -o json")).stdout) as StatusReport;
      return healthy || Promise.reject(new Error(JSON.stringify(problems)));
    });
  }

  beforeAll(async () => {
    writeFileSync(join(directory, "busybox.tar"), await busyboxTar());
    const files = {
      "/root/agent": agentPath,
      "/root/busybox.tar": join(directory, "busybox.tar"),
      "/root/install.sh": "scripts/install.sh",
    };
    machine = await VirtualMachine.boot({ files, ports: [6443], memoryMebibytes: 1024, tools: ["guest-apparmor"] });
    expect(await machine.sh("stat --file-system --format=%T /sys/fs/cgroup")).toBe("cgroup2fs\n");
  }, emulationMsMax);
  afterAll(() => machine?.[Symbol.asyncDispose]());

  step("install.sh installs a node, whose pods reach a Service by its name", async () => {
    const flags = `--eviction-hard 'memory.available<${evictionMebibytes}Mi' --eviction-pressure-transition-period 1s`;
    const output = await machine.sh(`sh /root/install.sh --from /root/agent ${flags}`);
    expect(output).toMatch(/ok +containers +ran a container with cgroup v2 limits/);
    writeFileSync(kubeconfig, await machine.sh("cat /var/lib/kubun/admin.kubeconfig"));
    await machine.sh(`agent image import /root/busybox.tar --name ${busyboxImage}`);
    await until("the ServiceAccount", () => raw("/api/v1/namespaces/default/serviceaccounts/default"));
    await create(...application);
    expect(await answerOfWeb()).toBe("start\n");
  });

  /** Runs a pod to completion, and returns its log. */
  async function logOf(name: string, script: string, container: object = {}, spec: object = {}): Promise<string> {
    await create(podOf(name, `exec 2>&1; ${script}; true`, container, { restartPolicy: "Never", ...spec }));
    await untilPhase(name, "Succeeded");
    const log = await kubectl(["logs", name]);
    await kubectl(["delete", "pod", name, "--wait=false"]);
    return log;
  }
  const showProfile = "cat /proc/self/attr/current";
  const defaultProfile = "kubun-default (enforce)\n";

  step("containers and their execs get the default AppArmor profile, unless the pod says otherwise", async () => {
    expect(await inPod("web", "cat /proc/1/attr/current /proc/self/attr/current")).toBe(defaultProfile.repeat(2));
    const script = `${showProfile}; mount -t tmpfs none /tmp; echo 99 >/proc/sys/net/ipv4/ip_default_ttl; sleep 9 & kill $!`;
    const securityContext = { capabilities: { add: ["SYS_ADMIN", "NET_ADMIN"] }, procMount: "Unmasked" };
    expect(await logOf("confined", script, { securityContext }, { hostUsers: false })).toMatch(
      /^kubun-default \(enforce\)\nmount: .*denied.*\n.*ip_default_ttl: Permission denied\n$/,
    );
    const unconfined = { ...securityContext, appArmorProfile: { type: "Unconfined" } };
    expect(await logOf("unconfined", script, { securityContext: unconfined }, { hostUsers: false })).toBe(
      "unconfined\n",
    );
    expect(await logOf("privileged", showProfile, { securityContext: { privileged: true } })).toBe("unconfined\n");
  });

  step("a Localhost profile is enforced, and a container waits until its profile is loaded", async () => {
    const securityContext = { appArmorProfile: { type: "Localhost", localhostProfile: "no-tmp" } };
    const log = logOf("localhost", `${showProfile}; touch /tmp/marker`, {}, { securityContext });
    await until("the container waits", async () => {
      const message = (await statusOf("localhost")).containerStatuses?.[0]?.state?.waiting?.message;
      return message?.includes('AppArmor profile "no-tmp" is not loaded');
    });
    await machine.sh(
      "echo 'profile no-tmp flags=(attach_disconnected) { file, deny /tmp/** w, }' | apparmor_parser -r",
    );
    expect(await log).toBe("no-tmp (enforce)\ntouch: /tmp/marker: Permission denied\n");
  });

  step("a volume that imitates /proc does not avoid the profile (runc CVE-2019-16884, CVE-2025-52881)", async () => {
    const plant = "mkdir -p /v/self/attr/apparmor; touch /v/self/attr/exec /v/self/attr/apparmor/exec";
    const mountAt = (mountPath: string) => ({ volumeMounts: [{ name: "v", mountPath }] });
    const initContainers = podOf("plant", plant, mountAt("/v")).spec.containers;
    const spec = { restartPolicy: "Never", initContainers, volumes: [{ name: "v", emptyDir: {} }] };
    await create(podOf("imitation", "true", mountAt("/proc"), spec));
    expect(await untilPhase("imitation", "Failed")).toMatchObject({
      initContainerStatuses: [{ state: { terminated: { exitCode: 0 } } }],
      containerStatuses: [{ state: { terminated: { message: expect.stringContaining("that is inside /proc") } } }],
    });
    await kubectl(["delete", "pod", "imitation", "--wait=false"]);
  });

  step("a container cannot set a cgroup's release_agent (Linux CVE-2022-0492)", async () => {
    // The attack needs an existing cgroup v1 hierarchy.
    await machine.sh("mkdir /run/marker; mount -t cgroup -o none,name=marker none /run/marker");
    const attack = "mount -t cgroup -o none,name=marker none /tmp && echo mounted && echo /marker >/tmp/release_agent";
    // Only util-linux's unshare can create a cgroup namespace.
    const script = `/usr/bin/unshare -UrmC --propagation unchanged /bin/sh -c '${attack}'`;
    const names = ["lib", "lib64", "usr"];
    const volumeMounts = names.map((name) => ({ name, mountPath: `/${name}`, readOnly: true }));
    const volumes = names.map((name) => ({ name, hostPath: { path: `/${name}` } }));
    const attempt = (name: string, securityContext: object) =>
      logOf(name, script, { volumeMounts, securityContext }, { volumes });
    const unconfined = { type: "Unconfined" };
    expect(await attempt("seccomp", {})).toMatch(/^unshare: .*not permitted\n$/);
    // Depending on its version, AppArmor refuses the user namespace or the mount.
    expect(await attempt("apparmor", { seccompProfile: unconfined })).toMatch(/^(unshare|mount): .*denied.*\n$/);
    expect(await attempt("kernel", { seccompProfile: unconfined, appArmorProfile: unconfined })).toMatch(
      /^mounted\n.*not permitted\n$/,
    );
    expect(await machine.sh("cat /run/marker/release_agent; umount /run/marker")).toBe("\n");
  });

  step("limits hold", async () => {
    expect(await limitsOfWeb()).toBe(limits);
    await inPod("web", "until grep -q 'nr_throttled [1-9]' /sys/fs/cgroup/cpu.stat; do :; done");
    const resources = { limits: { memory: "16Mi" } };
    // The shell would keep running if the kernel killed only the process that uses the memory.
    await create(podOf("greedy", "tail /dev/zero; sleep 100000", { resources }, { restartPolicy: "Never" }));
    const { containerStatuses } = await untilPhase("greedy", "Failed");
    expect(containerStatuses?.[0]?.state?.terminated).toMatchObject({ reason: "OOMKilled", exitCode: 137 });
    await kubectl(["delete", "pod", "greedy", "--wait=false"]);
  });

  step("a running init container is resized in both directions", async () => {
    const sized = (cpu: number, memory: number) => {
      const amounts = { cpu: `${cpu}m`, memory: `${memory}Mi` };
      return { resources: { requests: amounts, limits: amounts } };
    };
    const initContainers = podOf("init", "exec sleep 100000", sized(200, 35)).spec.containers;
    await create(podOf("resized", "true", sized(200, 35), { initContainers }));
    for (const [cpu, memory] of [
      [250, 40],
      [200, 35],
    ] as const) {
      await until(
        "the init container runs",
        async () => (await statusOf("resized")).initContainerStatuses?.[0]?.started,
      );
      const patch = JSON.stringify({ spec: { initContainers: [{ name: "init", ...sized(cpu, memory) }] } });
      await machine.sh(`agent patch pod resized --subresource resize -p '${patch}'`);
      await until("the status has the new size", async () => {
        const [status] = (await statusOf("resized")).initContainerStatuses!;
        return Bun.deepEquals(status?.resources, sized(cpu, memory).resources);
      });
      const script = "cd /sys/fs/cgroup; cat cpu.max memory.max";
      const actual = await kubectl(["exec", "resized", "-c", "init", "--", "sh", "-c", script]);
      expect(actual).toBe(`${cpu * 100} 100000\n${memory * mebibyte}\n`);
    }
    await kubectl(["delete", "pod", "resized"]);
  });

  step("a snapshot freezes the pod that writes, and is of one point in time", async () => {
    const count = "i=0; until [ -e /tmp/stop ]; do i=$((i+1)); echo $i 1<>first; echo $i 1<>second; done";
    await inPod("web", `cd /data; (${count}) >/dev/null 2>&1 & until [ -s second ]; do sleep 0.1; done`);
    await create({
      apiVersion: "snapshot.storage.k8s.io/v1",
      kind: "VolumeSnapshot",
      metadata: { name: "now" },
      spec: { source: { persistentVolumeClaimName: "data" } },
    });
    const snapshot = "/apis/snapshot.storage.k8s.io/v1/namespaces/default/volumesnapshots/now";
    await until("the snapshot", async () => (await raw(snapshot)).includes('"readyToUse":true'));
    const copied = await machine.sh("cd /var/lib/kubun/kubelet/snapshots/*/; cat first second");
    const [first, second] = copied.split("\n").map(Number) as [number, number];
    expect(first - second).toBeWithin(0, 2);
    await inPod("web", `until [ "$(cat /data/second)" -gt ${first} ]; do sleep 0.1; done; touch /tmp/stop`);
    await until("the Event", async () => (await raw("/api/v1/events")).includes('"reason":"Frozen"'));
  });

  step("the metrics report cgroup statistics", async () => {
    const text = await raw("/api/v1/nodes/m1/proxy/metrics/cadvisor");
    const valueOf = (name: string) =>
      Number(new RegExp(`^container_${name}{[^}]*container="web"[^}]*} (\\S+)`, "m").exec(text)?.[1]);
    expect(valueOf("spec_memory_limit_bytes")).toBe(32 * mebibyte);
    expect(valueOf("memory_working_set_bytes")).toBeWithin(1, 32 * mebibyte);
    expect(valueOf("cpu_usage_seconds_total")).toBeGreaterThan(0);
    expect(valueOf("cpu_cfs_throttled_periods_total")).toBeGreaterThan(0);
    expect(await until("kubectl top", () => kubectl(["top", "pod", "web"]))).toMatch(/^web +\d+m +\d+Mi/m);
    expect(await until("kubectl top", () => kubectl(["top", "node"]))).toMatch(/^m1 +[1-9]\d*m +\d+% +[1-9]\d\dMi/m);
  });

  step("a pod that takes the memory of the node is evicted or killed, and no other one", async () => {
    const isRelieved = async () => {
      const taints = await kubectl(["get", "node", "m1", "-o", "jsonpath={.spec.taints}{..conditions[*].reason}"]);
      return !/memory-pressure|InsufficientMemory/.test(taints);
    };
    const availableKibibytes = Number(/MemAvailable: +(\d+)/.exec(await machine.sh("cat /proc/meminfo"))![1]);
    const mebibytes = Math.round(availableKibibytes / 1024 - evictionMebibytes / 2);
    const once = { restartPolicy: "Never" };
    await create(podOf("large", `dd if=/dev/zero bs=${mebibytes}M count=1 | sleep 100000`, {}, once));
    expect(await untilPhase("large", "Failed")).toMatchObject({
      reason: "Evicted",
      message: expect.stringMatching(/low on resource: memory.*Container large was using/),
    });
    await until("the pressure ends", isRelieved);
    await create(podOf("endless", "exec dd if=/dev/zero of=/dev/null bs=900M count=1", {}, once));
    await untilPhase("endless", "Failed");
    await kubectl(["delete", "pod", "large", "endless"]);
    await until("the pressure ends", isRelieved);
    for (const name of ["client", "web"]) {
      expect(await statusOf(name)).toMatchObject({ phase: "Running", containerStatuses: [{ restartCount: 0 }] });
    }
  });

  step("pods and their limits survive a stop and a restart of the service, and a reload of systemd", async () => {
    const before = await processesOfPods();
    expect(before).toMatch(/^\d+ \d+\n$/);
    await machine.sh("systemctl restart kubun; systemctl stop kubun; systemctl daemon-reload; systemctl start kubun");
    expect(await answerOfWeb()).toBe("start\n");
    expect(await processesOfPods()).toBe(before);
    expect(await limitsOfWeb()).toBe(limits);
  });

  step("pods survive the loss of the service's cgroup", async () => {
    const before = await processesOfPods();
    await machine.sh("echo 1 >/sys/fs/cgroup/system.slice/kubun.service/cgroup.kill");
    await machine.until('test "$(systemctl show --value --property NRestarts kubun)" = 1; systemctl is-active kubun');
    expect(await answerOfWeb()).toBe("start\n");
    expect(await processesOfPods()).toBe(before);
    expect(await statusOf("web")).toMatchObject({ containerStatuses: [{ restartCount: 0 }] });
  });

  step(
    "after an upgrade of libc, a restart of the service leaves none of kubun's processes on the old one",
    async () => {
      const before = await processesOfPods();
      await machine.sh("cd /usr/lib/x86_64-linux-gnu; cp libc.so.6 new; mv new libc.so.6; systemctl restart kubun");
      await machine.until(`
      for pid in $(cat /sys/fs/cgroup/system.slice/kubun*/cgroup.procs); do
        if grep 'libc.*deleted' /proc/$pid/maps; then exit 1; fi
      done`);
      expect(await answerOfWeb()).toBe("start\n");
      expect(await processesOfPods()).toBe(before);
    },
  );

  step("without systemd-run, pods still run, and status reports the missing scope until it is repaired", async () => {
    const shim = "busybox ps -o pid,args | busybox awk '$3 == \"shim\" { print $1 }'";
    await machine.sh(`mount --bind /usr/bin/false /usr/bin/systemd-run; kill -9 $(${shim})`);
    await machine.until("agent status -o json | grep ShimScopeMissing");
    expect(await answerOfWeb()).toBe("start\n");
    await machine.sh("umount /usr/bin/systemd-run; systemctl restart kubun");
    await machine.until(`grep kubun-shim /proc/$(${shim})/cgroup; ! agent status -o json | grep ShimScopeMissing`);
  });

  step("after a reboot, the pods run again with their volume, and a Compose container with its files", async () => {
    const command = ["sh", "-c", "echo start >>/own; trap exit TERM; sleep 100000 & wait"];
    const file = JSON.stringify({ services: { own: { image: busyboxImage, command, restart: "always" } } });
    await machine.sh(`mkdir /root/kept; cd /root/kept; echo '${file}' >compose.yaml; agent compose up --wait`);
    await machine.reboot();
    await machine.until("cd /root/kept; test $(agent compose exec -T own cat /own | wc -l) = 2");
    expect(await answerOfWeb()).toBe("start\nstart\n");
    expect(await limitsOfWeb()).toBe(limits);
    await expectNoProblems();
  });

  step("uninstalling leaves nothing behind", async () => {
    await machine.sh("agent uninstall --yes --delete-volumes");
    // Empty driver and log directories remain, because another installation's kubelet may use them. `lockDataplane`
    // explains why its lock remains.
    const traces = await machine.sh(`
      find /etc /run/systemd /usr/local /var/lib /sys/fs/cgroup -name '*kubun*' -o -name 'kubepods*' -o -name agent
      find /var/lib/kubelet /var/log/pods /var/log/containers ! -type d
      find /run/kubun -mindepth 1 ! -name 'network-*.lock'
      grep kubun /proc/mounts || true
      ip -oneline address | grep -e ' 10.4[23].' -e kub || true
      busybox pidof agent kubelet httpd sleep pause monitor || true`);
    expect(traces).toBe("");
  });
});
