/** A node in an unprivileged LXC container with nesting. The tests share the container, and depend on each other. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { shellQuote } from "#lib/base/index.ts";
import { fileEntry, type NewTarEntry, writeTar } from "#lib/tar/index.ts";
import { skipReason } from "../e2e/harness.ts";
import { busyboxTar } from "../e2e/images.ts";
import { buildImage, tarOf } from "../support/registry.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { lxcAddress, LxcContainer } from "./lxc-container.ts";
import { importShop, shopFiles } from "./readme-application.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

/** Writes an image as `docker save` does. */
async function saveImage(name: string, layers: readonly Uint8Array<ArrayBuffer>[]): Promise<string> {
  const manifest = [{ Config: "config.json", RepoTags: [name], Layers: layers.map((_, index) => `${index}.tar`) }];
  const entries: NewTarEntry[] = [
    fileEntry("config.json", 0o644, Buffer.from(buildImage(layers, undefined, {}).config)),
    ...layers.map((layer, index) => fileEntry(`${index}.tar`, 0o644, layer)),
    fileEntry("manifest.json", 0o644, Buffer.from(JSON.stringify(manifest))),
  ];
  const path = join(testDirectory(), "image.tar");
  writeFileSync(path, Buffer.concat(await Array.fromAsync(writeTar(entries))));
  return path;
}

describe.skipIf(cannotRun(skipReason, noVirtualMachine(), noTool("guest-lxc")))("in an unprivileged container", () => {
  let machine: VirtualMachine;
  let node: LxcContainer;

  const step = (title: string, body: () => Promise<void>) => test(title, body, emulationMsMax);
  const apply = (object: object) => node.sh(`printf %s ${shellQuote(JSON.stringify(object))} | agent apply -f -`);
  const fromOutside = () =>
    machine.until(`curl --silent --fail --insecure --location --connect-to ::${lxcAddress}: http://shop.example/`);
  const inShop = (script: string) => node.sh(`agent exec deployment/shop -- sh -ec ${shellQuote(script)}`);

  interface PodOptions {
    readonly container?: object;
    readonly spec?: object;
    readonly annotations?: object;
  }

  function createPod(name: string, script: string, { container, spec, annotations }: PodOptions = {}) {
    const containers = [{ name, image: "shop:1", command: ["sh", "-c", `exec 2>&1; ${script}`], ...container }];
    const defaults = { restartPolicy: "Never", terminationGracePeriodSeconds: 0 };
    return apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, annotations },
      spec: { ...defaults, containers, ...spec },
    });
  }

  /** Runs a pod to completion, and returns its log. */
  async function logOf(name: string, script: string, options?: PodOptions): Promise<string> {
    await createPod(name, `${script}; true`, options);
    await node.sh(
      `agent wait pod/${name} --for jsonpath={.status.phase}=Succeeded --timeout 5m || { agent describe pod ${name}; false; }`,
    );
    return node.sh(`agent logs ${name}; agent delete pod ${name} >/dev/null`);
  }

  beforeAll(async () => {
    const lower = await busyboxTar({ "old/hidden": "", gone: "" });
    const upper = tarOf("mkdir old; touch old/.wh..wh..opq old/new .wh.gone; mknod device c 1 3");
    const files = {
      ...(await shopFiles()),
      "/root/layered.tar": await saveImage("layered:1", [lower, upper]),
      "/root/large-id.tar": await saveImage("large-id:1", [tarOf("touch file; chown 100000 file")]),
      "/usr/bin/restic": Bun.which("restic")!,
    };
    machine = await VirtualMachine.boot({ files, memoryMebibytes: 2048, tools: ["guest-lxc"] });
    node = await LxcContainer.create(machine, { hasNesting: true });
  }, emulationMsMax);
  afterAll(() => machine?.[Symbol.asyncDispose]());

  step("the installation says what does not work, and the node has the container's memory", async () => {
    expect(await node.sh("/root/agent install")).toMatch(/WARNING privileges +in an unprivileged container/);
    expect(await node.until("agent get node m1 -o jsonpath={.status.capacity.memory}")).toMatch(/^(768Mi|786432Ki)/);
  });

  step("the remedy for a small socket buffer ends its warning", async () => {
    expect(await node.sh("agent check --machine -o json")).toContain("SocketBufferSmall");
    await machine.sh("echo 268435456 >/proc/sys/net/core/wmem_max");
    expect(await node.sh("systemctl restart kubun; agent check --machine -o json")).not.toContain("SocketBufferSmall");
  });

  step("an application with a volume answers through the Ingress and its Service", async () => {
    await node.sh(
      `${importShop}; agent deploy shop --image shop:1 --port 80 --host shop.example --volume /www --memory 32Mi`,
    );
    expect(await inShop("echo data >/www/index.html; cat /sys/fs/cgroup/memory.max")).toBe(`${32 * 2 ** 20}\n`);
    expect(await fromOutside()).toBe("data\n");
    expect(await logOf("client", "until wget -qO- http://shop 2>/dev/null; do sleep 1; done")).toBe("data\n");
  });

  step("a NetworkPolicy is enforced", async () => {
    await createPod("client", "sleep 100000");
    const request = "agent exec client -- timeout 10 wget -qO- http://shop";
    await node.until(request);
    const spec = { podSelector: {}, policyTypes: ["Ingress"] };
    await apply({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: { name: "deny" }, spec });
    await node.until(`agent exec client -- nslookup shop.default.svc.cluster.local; ! ${request}`);
    await node.sh("agent delete networkpolicy deny");
    await node.until(request);
    await node.sh("agent delete pod client");
  });

  step("a container has its devices, its seccomp filter and its masked paths, and no others", async () => {
    const script =
      "head -c 3 /dev/zero | wc -c; grep Seccomp: /proc/self/status; wc -c </proc/keys; mknod /tmp/disk b 259 0; ls /dev/.lxc";
    expect(await logOf("confined", script)).toMatch(
      /^3\nSeccomp:\s2\n0\nmknod: .*not permitted\nls: .*No such file.*\n$/,
    );
    const container = { securityContext: { privileged: true } };
    expect(
      await logOf("privileged", "mount -t tmpfs none /tmp && test -c /dev/null && echo mounted", { container }),
    ).toBe("mounted\n");
  });

  step("an image's deleted files stay deleted, and so do a container's", async () => {
    await node.sh("agent image load /root/layered.tar");
    const script = "ls /old; ls /gone /device 2>/dev/null; rm -r /old; mkdir /old; ls /old";
    expect(await logOf("layered", script, { container: { image: "layered:1" } })).toBe("new\n");
  });

  step("a fenced pod keeps running, although the container's uptime differs from the kernel's", async () => {
    expect(await logOf("fenced", "sleep 10; echo alive", { annotations: { "kubun.dev/fence-after": "30s" } })).toBe(
      "alive\n",
    );
  });

  step("what cannot work is refused with its reason", async () => {
    await createPod("own-users", "true", { spec: { hostUsers: false } });
    await node.until(
      "agent describe pod own-users | grep 'hostUsers: false does not work on a node in an unprivileged container'",
    );
    await createPod("large-id", "true", { container: { securityContext: { runAsUser: 100_000 } } });
    await node.until("agent describe pod large-id | grep 'UID 100000 is not mapped'");
    await node.sh("agent delete pod own-users large-id");
    expect((await node.run("agent image load /root/large-id.tar")).stderr).toContain("UID 100000 is not mapped");
  });

  step("a volume is backed up and restored", async () => {
    await node.sh(
      "echo secret >/root/key; agent backup create --to /srv/backups --password-file /root/key; agent backup verify",
    );
    await inShop("echo changed >/www/index.html");
    await node.sh("agent volume restore $(agent get pvc -o jsonpath={.items[0].metadata.name}) --yes");
    expect(await fromOutside()).toBe("data\n");
    await node.sh("agent annotate pvc --all local.kubun.dev/rewinds-");
  });

  step("after a restart of the container, the application answers and there are no problems", async () => {
    await node.stop();
    await node.start();
    expect(await fromOutside()).toBe("data\n");
    await node.until("agent status");
  });

  step("uninstalling leaves no process, cgroup or mount", async () => {
    await node.sh("agent uninstall --yes --delete-volumes");
    const traces =
      "find /sys/fs/cgroup -name '*kubun*' -o -name 'kubepods*'; grep kubun /proc/mounts; busybox pidof agent httpd pause";
    expect((await node.run(`set +e; ${traces}`)).stdout).toBe("");
  });
});
