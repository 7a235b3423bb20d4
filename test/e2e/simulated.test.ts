/** The simulated runtime must not change the host, even as root. */
import { expect, test } from "bun:test";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason } from "./harness.ts";

const storage = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
const objectOf = (kind: string, name: string, spec: object) => ({ apiVersion: "v1", kind, metadata: { name }, spec });

/** Returns objects that trigger every change that a real node makes to its host. */
function demandsOn(directory: string): readonly object[] {
  const onAnyNode = [{ matchExpressions: [{ key: "kubernetes.io/os", operator: "Exists" }] }];
  const prepared = {
    "host-path": { hostPath: { path: `${directory}/prepared`, type: "DirectoryOrCreate" } },
    disk: { local: { path: `${directory}/disk` }, nodeAffinity: { required: { nodeSelectorTerms: onAnyNode } } },
  };
  const volumes = [
    { name: "folder", hostPath: { path: `${directory}/new` } },
    { name: "file", hostPath: { path: `${directory}/file`, type: "FileOrCreate" } },
    { name: "existing", hostPath: { path: directory } },
    { name: "memory", emptyDir: { medium: "Memory" } },
    { name: "nfs", nfs: { server: "127.0.0.1", path: "/" } },
    ...["local", ...Object.keys(prepared)].map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
  ];
  const volumeMounts = [
    ...volumes.map(({ name }) => ({ name, mountPath: `/${name}` })),
    { name: "existing", mountPath: "/below", subPath: "a/b" },
    { name: "existing", mountPath: "/shared", mountPropagation: "Bidirectional" },
  ];
  const container = { name: "app", image: "app:1", volumeMounts, securityContext: { privileged: true } };
  const pod = objectOf("Pod", "app", {
    securityContext: { fsGroup: 1000, runAsNonRoot: true },
    initContainers: [{ name: "setup", image: "app:1" }],
    containers: [{ ...container, ports: [{ containerPort: 80, hostPort: 8080 }] }],
    volumes,
  });
  return [
    objectOf("PersistentVolumeClaim", "local", storage),
    ...Object.entries(prepared).flatMap(([name, source]) => [
      objectOf("PersistentVolume", name, { ...source, accessModes: storage.accessModes, capacity: { storage: "1Mi" } }),
      objectOf("PersistentVolumeClaim", name, { ...storage, storageClassName: "", volumeName: name }),
    ]),
    { ...pod, metadata: { name: "app", labels: { app: "app" } } },
    objectOf("Service", "app", { type: "LoadBalancer", selector: { app: "app" }, ports: [{ port: 80 }] }),
    {
      apiVersion: "snapshot.storage.k8s.io/v1",
      kind: "VolumeSnapshot",
      metadata: { name: "local" },
      spec: { source: { persistentVolumeClaimName: "local" } },
    },
  ];
}

test.skipIf(cannotRun(skipReason))(
  "a simulated node changes no host firewall rule, route, setting, mount or file",
  async () => {
    const directory = testDirectory();
    // Other tests use these directories too.
    const covered = "/run /var/lib /var/log";
    await mustRun([
      "sh",
      "-ec",
      `for path in ${covered}; do mount -t tmpfs tmpfs $path; done; mkdir ${directory}/disk`,
    ]);
    const script = `
    cat /proc/self/mountinfo; nft list ruleset; ip address; ip route show table all
    grep -rs . /proc/sys/net/ipv4/conf /proc/sys/net/ipv4/ip_forward /proc/sys/net/netfilter/*timeout*
    find ${directory} ${covered} -printf '%p %m %g\\n'`;
    const machine = () => mustRun(["sh", "-c", script]);
    const before = await machine();
    {
      await using node = new Cluster(["--runtime", "simulated"]);
      await node.start();
      const stdin = JSON.stringify({ apiVersion: "v1", kind: "List", items: demandsOn(directory) });
      await eventually("the objects", () => node.must(["apply", "-f", "-"], { stdin }));
      await node.must(["wait", "--for=condition=Ready", "pod/app", "--timeout=2m"]);
      await node.must(["wait", "--for=jsonpath={.status.readyToUse}=true", "volumesnapshot/local", "--timeout=2m"]);
      expect(await machine()).toBe(before);
    }
    expect(await machine()).toBe(before);
  },
);
