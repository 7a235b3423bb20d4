/** Checks the minimum in docs/getting-started/requirements.md, on a VM with 512 MiB and one core. Prints its memory use. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipReason } from "../e2e/harness.ts";
import { busyboxImage, busyboxTar } from "../e2e/images.ts";
import { agentPath } from "../support/cluster.ts";
import { eventually } from "../support/eventually.ts";
import { buildImage, fakeRegistry, serveImage, tarOf } from "../support/registry.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const replicas = 30;
/** The address of the host's loopback interface, as the guest sees it. */
const hostAddress = "10.0.2.2";
const directory = testDirectory();

test.skipIf(cannotRun(skipReason, noVirtualMachine(), !Bun.which("restic") && "restic is not installed"))(
  `a server with 512 MiB runs ${replicas} pods behind an Ingress, pulls an image and makes a backup`,
  async () => {
    writeFileSync(join(directory, "busybox.tar"), await busyboxTar({ "www/index.html": "hello\n" }));
    const ballast = tarOf("head -c 50000000 /dev/urandom > ballast");
    using registry = fakeRegistry(serveImage(buildImage([ballast])).content);
    const mirror = `http://${hostAddress}:${registry.host.split(":")[1]}`;
    writeFileSync(join(directory, "registries.yaml"), JSON.stringify({ mirrors: { "*": { endpoint: [mirror] } } }));
    const files = {
      "/root/agent": agentPath,
      "/root/busybox.tar": join(directory, "busybox.tar"),
      "/etc/kubun/registries.yaml": join(directory, "registries.yaml"),
      "/usr/bin/restic": Bun.which("restic")!,
    };
    await using machine = await VirtualMachine.boot({ files, memoryMebibytes: 512 });
    const until = (what: string, script: string) =>
      eventually(what, () => machine.sh(script), emulationMsMax / 3, 5_000);
    const printMemory = async (stage: string) => {
      const lines = await machine.sh("busybox grep -E '^(MemTotal|MemAvailable|AnonPages)' /proc/meminfo");
      console.log(`${stage}: ${lines.replaceAll(/\s+/g, " ")}`);
    };

    await printMemory("before the installation");
    await machine.sh("/root/agent install");
    await printMemory("empty cluster");
    const countLeaderChanges = () => machine.sh("agent get --raw /metrics | grep ^etcd_server_leader_changes");
    const leaderChanges = await countLeaderChanges();
    await machine.sh(`agent image import /root/busybox.tar --name ${busyboxImage}`);
    await machine.sh(
      `agent create deployment web --image ${busyboxImage} --replicas ${replicas} --port 8080 -- httpd -f -p 8080 -h /www`,
    );
    await machine.sh("agent expose deployment web");
    const backend = { service: { name: "web", port: { number: 8080 } } };
    const ingress = {
      apiVersion: "networking.k8s.io/v1",
      kind: "Ingress",
      metadata: { name: "web" },
      spec: { defaultBackend: backend },
    };
    await machine.sh(`echo '${JSON.stringify(ingress)}' | agent create -f -`);
    await machine.sh("agent rollout status deployment/web");
    expect(await until("the Ingress answers", "busybox wget -qO- http://127.0.0.1/")).toBe("hello\n");
    await until("no problems", "agent status");
    await printMemory(`${replicas} pods and an Ingress`);
    await machine.sh("agent image pull registry.test/x:1");
    await machine.sh("echo secret > /root/key; agent backup create --to /srv/backups --password-file /root/key");
    await printMemory("after a pull and a backup");
    expect(await machine.sh("busybox wget -qO- http://127.0.0.1/")).toBe("hello\n");
    expect(await countLeaderChanges()).toBe(leaderChanges);
    expect(await machine.sh("busybox grep oom_kill /proc/vmstat")).toBe("oom_kill 0\n");
  },
  emulationMsMax,
);
