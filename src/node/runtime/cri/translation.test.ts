/** Covers what the contract suite cannot with Debian's containerd: systemd, other runtimes, other time zones. */
import { expect, test } from "bun:test";
import { cri, type StatusResponse, signalValueOf } from "./api.ts";
import { describeCriDaemon } from "./daemon.ts";
import { imageSpecOf } from "./images.ts";
import { normalizeLogTime } from "./records.ts";
import { criContainerRequest, systemdSliceOf } from "./requests.ts";

const statusWith = (config?: object): StatusResponse => {
  const info = config ? [{ key: "config", value: JSON.stringify(config) }] : [];
  return cri.status.response.decode(cri.status.response.encode({ info }));
};

test("containerd 1 reports its cgroup driver and CNI directories in its configuration", () => {
  const status = statusWith({
    cni: { confDir: "/etc/cni/own", binDir: "/usr/lib/cni" },
    containerd: { defaultRuntimeName: "crun", runtimes: { crun: { options: { SystemdCgroup: true } } } },
  });
  expect(
    describeCriDaemon({ runtimeName: "containerd", runtimeVersion: "v1.7.24", status, cgroupDriver: undefined }),
  ).toMatchObject({
    cgroupDriver: "systemd",
    cni: { configuration: "/etc/cni/own", plugins: ["/usr/lib/cni"] },
    version: { podCgroups: false, imageMounts: false },
  });
});

test("a runtime that reports no configuration uses the default CNI directories", () => {
  expect(
    describeCriDaemon({ runtimeName: "cri-o", runtimeVersion: "1.34.1", status: statusWith(), cgroupDriver: 1 }),
  ).toMatchObject({
    cgroupDriver: "cgroupfs",
    cni: { configuration: "/etc/cni/net.d", plugins: ["/opt/cni/bin"] },
    version: { podCgroups: true, imageMounts: true },
  });
});

test("converts cgroup paths to systemd slice names", () => {
  expect(systemdSliceOf("kubepods/burstable/pod1-2")).toBe(
    "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod1_2.slice",
  );
});

test("maps signal names to CRI enum values", () => {
  const names = ["SIGABRT", "SIGQUIT", "SIGXFSZ", "SIGRTMIN", "SIGRTMIN+15", "SIGRTMAX-14", "SIGRTMAX", "SIGNONE"];
  expect(names.map(signalValueOf)).toEqual([1, 18, 34, 35, 50, 51, 65, 0]);
});

test("converts log timestamps", () => {
  expect(["2026-01-02T01:04:05.12+02:00", "2026-01-02T03:04:05Z"].map(normalizeLogTime)).toEqual([
    "2026-01-01T23:04:05.120000000Z",
    "2026-01-02T03:04:05.000000000Z",
  ]);
});

test("sends an image's full name, and an ID as it is", () => {
  const id = "a".repeat(64);
  expect(["postgres:16", id, `sha256:${id}`].map((each) => imageSpecOf(each).image)).toEqual([
    "docker.io/library/postgres:16",
    id,
    `sha256:${id}`,
  ]);
});

test("asks for SELinux labels on the pod's own volumes, and not on host paths", () => {
  const mounts = [{ isInDataDirectory: true }, { isManaged: true }, {}];
  const config = { mounts, env: [], resources: {}, security: { seccomp: "unconfined" } };
  const request = criContainerRequest(config as never, { sandbox: {}, image: {} } as never);
  const sent = cri.createContainer.request.decode(cri.createContainer.request.encode({ config: request }));
  expect(sent.config!.mounts.map(({ selinuxRelabel }) => selinuxRelabel)).toEqual([true, true, false]);
});
