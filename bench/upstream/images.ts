/** Writes the workload and sandbox images in `docker save` format. */
import { architecture } from "#lib/linux/io.ts";
import { cachedTool } from "#scripts/tools.ts";
import { pauseCommand, pauseRootfs } from "#node/runtime/docker/pause-image.ts";
import { pauseProgram } from "#node/runtime/pause-program.ts";

export const workloadImage = "kubun.test/sleep:1";
export const sandboxImage = "kubun.test/pause:1";

/** Every command line in a container starts with this path, which distinguishes it from the system under test. */
export const busyboxPath = "/bin/busybox";
export const workloadCommand = [busyboxPath, "sleep", "1000000"];

export async function writeWorkloadImage(path: string): Promise<void> {
  const busybox = cachedTool("busybox")!;
  const layer = Bun.spawnSync(["tar", "-c", "-C", busybox.replace(/\/bin\/busybox$/, ""), "bin/busybox"]).stdout;
  await writeImage(path, { name: workloadImage, layer, command: workloadCommand });
}

/** Upstream runs kubun's pause binary, which is smaller than the one from registry.k8s.io. */
export async function writeSandboxImage(path: string): Promise<void> {
  const layer = Buffer.concat(await Array.fromAsync(pauseRootfs(pauseProgram(architecture()))));
  await writeImage(path, { name: sandboxImage, layer, command: [pauseCommand] });
}

interface Image {
  readonly name: string;
  readonly layer: Uint8Array;
  readonly command: readonly string[];
}

export async function writeImage(path: string, { name, layer, command }: Image): Promise<void> {
  const config = {
    architecture: architecture() === "x64" ? "amd64" : "arm64",
    os: "linux",
    config: { Entrypoint: command },
    rootfs: { type: "layers", diff_ids: [`sha256:${Bun.SHA256.hash(layer, "hex")}`] },
  };
  const archive = new Bun.Archive({
    "manifest.json": JSON.stringify([{ Config: "config.json", RepoTags: [name], Layers: ["layer.tar"] }]),
    "config.json": JSON.stringify(config),
    "layer.tar": layer,
  });
  await Bun.write(path, await archive.bytes());
}
