/** Converts GPU reservations into requests for the extended resource of the vendor's device plugin or DRA driver. */
import { getKey } from "#lib/base/index.ts";
import type { DeviceRequest, StringMapping, YamlPath } from "../model.ts";
import type { ServiceContext } from "./context.ts";

const resourcesByDriver: StringMapping = { "": "nvidia.com/gpu", nvidia: "nvidia.com/gpu", amd: "amd.com/gpu" };

/** Such as `nvidia.com/gpu=all`. Vendors use the part before `=` for their extended resource too. */
export const cdiNamePattern = /^([a-z0-9.-]+\/[\w.-]+)=[\w.:-]+$/;

function requestsOf({ service }: Pick<ServiceContext, "service">): readonly (readonly [YamlPath, DeviceRequest])[] {
  const { gpus = [], deploy, devices = [] } = service;
  const reserved = deploy?.resources?.reservations?.devices ?? [];
  return [
    ...(gpus === "all" ? [{}] : gpus).map((each) => [["gpus"], each] as const),
    ...reserved.map((each, index) => [["deploy", "resources", "reservations", "devices", index], each] as const),
    ...devices.flatMap(({ source }, index) =>
      cdiNamePattern.test(source) ? [[["devices", index], { driver: "cdi", device_ids: [source] }] as const] : [],
    ),
  ];
}

export const requestsGpu = (context: Pick<ServiceContext, "service">): boolean => requestsOf(context).length > 0;

/** Returns the container's limits. */
export function gpuLimitsOf(context: ServiceContext): StringMapping {
  const { project, name, notes, at } = context;
  const counts = new Map<string, number>();
  for (const [
    path,
    { driver = "", count = "all", device_ids: ids = [], capabilities = [], options = {} },
  ] of requestsOf(context)) {
    const place = at(...path);
    const resources =
      driver === "cdi" ? ids.map((id) => cdiNamePattern.exec(id)?.[1]) : [getKey(resourcesByDriver, driver)];
    if (resources.length === 0 || resources.includes(undefined) || capabilities.includes("tpu")) {
      notes.reject(place, "kubun knows the GPU drivers nvidia, amd and cdi; list any other device under devices");
      continue;
    }
    const isAll = ids.length > 0 ? ids.some((id) => id.endsWith("=all")) : count === "all" || Number(count) === -1;
    if (isAll)
      notes.warn(place, "the service gets one GPU, because a cluster assigns them by number; for more, set count");
    else if (ids.length > 0) notes.warn(place, "the service gets this number of GPUs, but the cluster chooses which");
    if (Object.keys(options).length > 0 || capabilities.some((each) => !["gpu", "compute", "utility"].includes(each)))
      notes.warn(
        place,
        "its options and capabilities have no effect; for video, set the variable NVIDIA_DRIVER_CAPABILITIES",
      );
    const each = driver === "cdi" || isAll ? 1 : ids.length || Number(count);
    if (!Number.isInteger(each) || each < 0) notes.reject(place, 'count must be a whole number, or "all"');
    for (const resource of resources) counts.set(resource!, (counts.get(resource!) ?? 0) + each);
  }
  const [other] = Object.entries(project.services).find(
    ([, service]) => counts.size > 0 && requestsGpu({ service }),
  ) ?? [name];
  if (other !== name)
    notes.warn(
      at(),
      `needs another GPU than ${other}, unless the device plugin is set up for time-slicing (docs/guides/devices.md)`,
    );
  return Object.fromEntries(Array.from(counts, ([resource, count]) => [resource, String(count)]));
}
