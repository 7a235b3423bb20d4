/** SMB shares, through the kernel's CIFS client. */
import { decodeSecretText } from "#api/application/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { cifsDriver, cifsSourcePattern, parseCifsOptions } from "#api/kubun/index.ts";
import type { FlexVolumeSource } from "#api/types/core.v1.ts";
import type { MountMonitor } from "./mount-monitor.ts";
import { permittedServer } from "./nfs.ts";
import { createPodMounts, type PodMountsOptions } from "./pod-mounts.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

export function createCifsVolumes(
  of: PodMountsOptions & { readonly client: Client },
  monitor: MountMonitor,
): VolumePlugin {
  const { storage, egress } = of.host;
  // The NFS plugin unmounts these too, and so does a kubelet that knows no CIFS.
  const mounts = createPodMounts(of, "nfs");

  async function setUp(
    { options: { source = "" } = {}, ...volume }: FlexVolumeSource,
    request: VolumeRequest,
  ): Promise<ReadyVolume> {
    const { pod, signal } = request;
    const [, host, share] = cifsSourcePattern.exec(source) ?? [];
    if (host === undefined || share === undefined) throw new Error("the option source must be //SERVER/SHARE");
    const name = volume.secretRef?.name;
    const secret = name
      ? await of.client.get(resourceReferences.secrets, { namespace: pod.metadata.namespace, name })
      : undefined;
    const given = parseCifsOptions(decodeSecretText(secret?.data?.["options"]).replace(/\r?\n$/, ""));
    if (typeof given === "string") throw new Error(given);
    const valueOf = (key: RegExp) => given.findLast((each) => key.test(each))?.split("=")[1];
    const address = (valueOf(addressOption) ?? host).replace(/^\[(.*)\]$/, "$1");
    const port = Number(valueOf(/^port=/) ?? 445);
    const server = await permittedServer(egress, { type: "SMB", server: address, port }, request);
    const readOnly = request.readOnly || volume.readOnly === true;
    // Without a port, the kernel would also try 139.
    const own = [`port=${port}`, ...(readOnly ? ["ro"] : [])];
    const options = [...given.filter((each) => !addressOption.test(each) && !each.startsWith("port=")), ...own];
    const path = await mounts.make(request);
    await storage.mountCifs({ server, path: share, options }, path, signal);
    monitor.add({ pod, path, volume: source, timeoutCode: "VolumeUnresponsive" });
    return { path, readOnly, appliesFsGroup: false, usage: () => storage.remoteUsage(path) };
  }

  return {
    setUp: (request) =>
      request.volume.flexVolume?.driver === cifsDriver ? setUp(request.volume.flexVolume, request) : undefined,
  };
}

const addressOption = /^(addr|ip)=/;
