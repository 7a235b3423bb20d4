/** taint, cordon, uncordon, drain, label of a node. */
import { expect } from "bun:test";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";
import { busyboxImage } from "../images.ts";
import { idleScript } from "./workloads.ts";

const nodeName = async (k: Kubectl): Promise<string> =>
  (await k.must("get nodes -o name")).trim().slice("node/".length);

export const nodeCases: readonly KubectlCase[] = [
  {
    name: "taint, label, cordon, uncordon",
    async run(k) {
      const node = await nodeName(k);
      expect(await k.must(`taint nodes ${node} key=value:PreferNoSchedule`)).toBe(`node/${node} tainted\n`);
      expect(await k.fails(`taint nodes ${node} key=other:PreferNoSchedule`)).toContain("already has key taint");
      await k.must(`taint nodes ${node} key=other:PreferNoSchedule --overwrite`);
      expect(await k.value(`node ${node}`, "{.spec.taints[?(@.key=='key')].value}")).toBe("other");
      expect(await k.must(`taint nodes ${node} key-`)).toBe(`node/${node} untainted\n`);
      await k.must(`label node ${node} zone=a`);
      expect(await k.must("get nodes -l zone=a -o name")).toBe(`node/${node}\n`);
      await k.must(`label node ${node} zone-`);
      expect(await k.must(`cordon ${node}`)).toBe(`node/${node} cordoned\n`);
      expect(await k.must("get nodes")).toContain("Ready,SchedulingDisabled");
      expect(await k.must(`cordon ${node}`)).toBe(`node/${node} already cordoned\n`);
      expect(await k.must(`uncordon ${node}`)).toBe(`node/${node} uncordoned\n`);
      expect(await k.fails("cordon nobody")).toContain('nodes "nobody" not found');
    },
  },
  {
    name: "drain evicts pods, deletes them with --disable-eviction, and shows what prevents it",
    differs: true,
    async run(k) {
      const node = await nodeName(k);
      const flags = `--pod-selector=drained=${k.namespace} --timeout=60s`;
      const pod = async (name: string) => {
        const labels = `--labels=drained=${k.namespace}`;
        await k.must(["run", name, `--image=${busyboxImage}`, labels, "--", "sh", "-c", idleScript]);
        await k.must(`wait pod/${name} --for=condition=Ready --timeout=60s`);
      };
      await pod("drained");
      expect(await k.fails(`drain ${node} ${flags}`)).toContain("declare no controller");
      expect(await k.must(`drain ${node} ${flags} --force --dry-run=server`)).toContain("(server dry run)");
      expect(await k.must(`drain ${node} ${flags} --force`)).toMatch(/pod\/drained evicted[^]*drained\n/);
      expect(await k.fails("get pod drained")).toContain("NotFound");
      await k.must(`uncordon ${node}`);
      await pod("drained");
      expect(await k.must(`drain ${node} ${flags} --force --disable-eviction`)).toContain("pod/drained deleted");
      await k.must(`uncordon ${node}`);
    },
  },
];
