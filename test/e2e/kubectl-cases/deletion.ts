/** All variants of delete. */
import { expect } from "bun:test";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";
import { busyboxImage } from "../images.ts";
import { idleScript } from "./workloads.ts";

const labels = (k: Kubectl, name: string): Promise<string> => k.must(`label cm ${name} doomed=yes`);

async function deploy(k: Kubectl, name: string): Promise<string> {
  await k.must(["create", "deployment", name, `--image=${busyboxImage}`, "--", "sh", "-c", idleScript]);
  await k.must(`rollout status deployment/${name} --timeout=60s`);
  return (await k.must(`get rs -l app=${name} -o name`)).trim();
}

export const deletionCases: readonly KubectlCase[] = [
  {
    name: "delete: by name, file, label, --all, and objects that do not exist",
    async run(k) {
      for (const name of ["del-a", "del-b", "del-c", "del-d", "del-e"]) await k.must(`create configmap ${name}`);
      expect(await k.must("delete cm del-a --dry-run=server")).toContain("(server dry run)");
      expect(await k.must("delete cm del-a")).toContain('configmap "del-a" deleted');
      expect(await k.must("delete configmap/del-b")).toContain('configmap "del-b" deleted');
      const file = k.file("del.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: del-c}\n");
      expect(await k.must(`delete -f ${file}`)).toContain('configmap "del-c" deleted');
      await Promise.all([labels(k, "del-d"), labels(k, "del-e")]);
      expect(await k.must("delete cm -l doomed=yes -o name")).toBe("configmap/del-d\nconfigmap/del-e\n");
      expect(await k.must("get cm -l doomed=yes -o name")).toBe("");
      expect(await k.fails("delete cm del-a")).toContain("NotFound");
      expect(await k.must("delete cm del-a --ignore-not-found")).toBe("");
    },
  },
  {
    name: "delete --all in a namespace, then the namespace",
    async run(k) {
      const namespace = `${k.namespace}-gone`;
      await k.must(`create namespace ${namespace}`);
      await k.must(`create secret generic a -n ${namespace}`);
      await k.must(`create secret generic b -n ${namespace}`);
      const output = await k.must(`delete secrets --all -n ${namespace}`);
      expect(output).toMatch(/secret "a" deleted[^]*secret "b" deleted/);
      await k.must(`run inner --image=${busyboxImage} -n ${namespace} -- sh -c '${idleScript.replaceAll("'", "")}'`);
      expect(await k.must(`delete namespace ${namespace} --timeout=60s`)).toContain("deleted");
      expect(await k.fails(`get namespace ${namespace}`)).toContain("NotFound");
    },
  },
  {
    name: "delete pods: --now, --force, --wait=false",
    async run(k) {
      const start = (name: string) => k.must(["run", name, `--image=${busyboxImage}`, "--", "sleep", "3600"]);
      await Promise.all([start("now"), start("force"), start("later")]);
      await k.must("wait pod/now pod/force pod/later --for=condition=Ready --timeout=60s");
      expect(await k.must("delete pod now --now --timeout=30s")).toContain('pod "now" deleted');
      const forced = await k.run("delete pod force --force --grace-period=0");
      expect(forced.code).toBe(0);
      expect(forced.stderr).toContain("Immediate deletion does not wait");
      expect(forced.stdout).toContain('pod "force" force deleted');
      await k.must("delete pod later --wait=false --grace-period=600");
      expect(await k.value("pod later", "{.metadata.deletionGracePeriodSeconds}")).toBe("600");
      // A second delete can shorten the grace period.
      const started = performance.now();
      await k.must("delete pod later --now --timeout=20s");
      expect(performance.now() - started).toBeLessThan(20_000);
    },
  },
  {
    name: "delete --cascade=orphan leaves the ReplicaSet and its pods",
    async run(k) {
      const set = await deploy(k, "orphaning");
      await k.must("delete deploy orphaning --cascade=orphan");
      expect(await k.fails("get deploy orphaning")).toContain("NotFound");
      expect(await k.value(set, "{.metadata.ownerReferences}{.status.readyReplicas}")).toBe("1");
      await k.must(`delete ${set}`);
      await k.must("wait pod -l app=orphaning --for=delete --timeout=60s");
    },
  },
  {
    name: "delete --cascade=foreground waits for dependents, background does not",
    async run(k) {
      const [foreground, background] = await Promise.all([deploy(k, "foreground"), deploy(k, "background")]);
      await k.must("delete deploy foreground --cascade=foreground --timeout=60s");
      expect(await k.must("get rs,pod -l app=foreground -o name")).toBe("");
      await k.must("delete deploy background --cascade=background");
      await k.must(`wait ${background} --for=delete --timeout=60s`);
      expect(foreground).not.toBe(background);
      await k.must("wait pod -l app=background --for=delete --timeout=60s");
    },
  },
];
