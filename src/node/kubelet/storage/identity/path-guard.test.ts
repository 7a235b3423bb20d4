import { expect, test } from "bun:test";
import { createInMemoryKubeletHost } from "../../memory-host.ts";
import { VolumePathGuard, type VolumePathGuardOptions } from "./path-guard.ts";

async function resolvePlantedLink(directory: string) {
  const host = createInMemoryKubeletHost();
  const guard = new VolumePathGuard({
    host,
    nodeName: "n1",
    directory: "/kubelet",
  } as unknown as VolumePathGuardOptions);
  await guard.distrust(directory);
  host.storage.tracePath = async (path) => ({
    realPath: "/root",
    symlinks: [{ path, target: "/root", changesOwner: false }],
    isUserWritable: false,
  });
  return guard.resolve(`${directory}/link`);
}

test.each(["/var/log/app", "/usr/src/app", "/run/x", "/dev/shm/x", "/srv/x.sock"])(
  "a container's symlink cannot escape %s",
  async (directory) => {
    await expect(resolvePlantedLink(directory)).rejects.toThrow(`outside of ${directory}`);
  },
);

test.each(["/var/log", "/var/log/containers", "/run", "/var/run/cilium"])(
  "symlinks in %s are followed",
  async (directory) => {
    expect(await resolvePlantedLink(directory)).toEqual({ path: `${directory}/link` });
  },
);
