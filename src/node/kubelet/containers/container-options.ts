/**
 * Applies kubun's container options, for which the Pod spec has no fields, to the runtime configuration
 * (docs/internals/applications.md#docker-options).
 */
import { type ContainerOptions, imageRepositoryOf, serviceAliasesOf, ulimitNames } from "#api/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { ipFamilyOf } from "#lib/base/index.ts";
import type { ContainerConfig, ImageStatus, Mount, RuntimeVersion } from "#node/runtime/index.ts";
import { normalizeImageName } from "#node/runtime/images/index.ts";
import { specOf } from "../pod/pod-spec.ts";
import { healthcheckAnnotations } from "../probes/healthcheck.ts";
import { ContainerConfigError } from "./container-config-error.ts";
import { type ClusterDnsSettings, dockerDnsOf } from "./dns.ts";

export interface ContainerOptionsInput {
  readonly pod: Pod;
  readonly container: Container;
  readonly options: ContainerOptions;
  readonly image: ImageStatus;
  readonly features: RuntimeVersion;
  readonly names: ClusterDnsSettings;
}

/** @throws ContainerConfigError if the runtime cannot honor an option */
export function withContainerOptions(config: ContainerConfig, input: ContainerOptionsInput): ContainerConfig {
  const { container, options, image, features } = input;
  const { user, groups, without, ulimits, pidsLimit = 0 } = options;
  const needed = (["user", "groups", "without", "ulimits"] as const).find((key) => options[key] !== undefined);
  if (needed && !features.imageOverrides) {
    throw new ContainerConfigError(
      `the option ${needed} needs the embedded runtime, and this node has ${features.runtimeName}`,
    );
  }
  const limits = Object.entries(ulimits ?? {}).map(([name, { soft, hard }]) => ({
    resource: ulimitNames.indexOf(name),
    name,
    soft,
    hard,
  }));
  const isDevice = (mount: Mount) => options.devices?.includes(mount.containerPath) && sourceOf(input, mount)?.hostPath;
  const isFilled = (mount: Mount) =>
    options.fillFromImage?.includes(mount.containerPath) && isOwnVolume(input, mount) && !mount.isResolved;
  const devices = config.mounts
    .filter(isDevice)
    .map(({ hostPath, containerPath, readOnly }) => ({ hostPath, containerPath, readOnly }));
  return {
    ...config,
    overrides: { user, groups, without, limits },
    mounts: config.mounts
      .filter((mount) => !isDevice(mount))
      .map((mount) => (isFilled(mount) ? { ...mount, isFilledFromImage: true } : mount)),
    devices: [...(config.devices ?? []), ...devices],
    resources: { ...config.resources, pidsLimit },
    annotations: { ...config.annotations, ...healthcheckAnnotations(container, options.healthcheck, image) },
  };
}

function sourceOf({ pod, container }: ContainerOptionsInput, { containerPath }: Mount) {
  const name = container.volumeMounts?.find(({ mountPath }) => mountPath === containerPath)?.name;
  return specOf(pod).volumes?.find((volume) => volume.name === name);
}

/**
 * Only these volumes are populated from the image, because populating any other volume could let a pod write to a
 * volume that it may only read.
 */
function isOwnVolume(input: ContainerOptionsInput, mount: Mount): boolean {
  const { emptyDir, persistentVolumeClaim: claim } = sourceOf(input, mount) ?? {};
  return emptyDir !== undefined || (claim !== undefined && claim.readOnly !== true);
}

/** Returns a warning for each difference between the container's behavior on this node and under Docker. */
export function differencesFromDocker(config: ContainerConfig, input: ContainerOptionsInput): readonly string[] {
  const { pod, names } = input;
  const lacksVirtualIps = names.hasVirtualIps === false && serviceAliasesOf(pod).length > 0;
  const { dockerDns } = dockerDnsOf(pod, names);
  const lacksDockerDns = dockerDns !== undefined && ipFamilyOf(dockerDns.address) === "IPv6";
  return [
    ...differencesOfImage(config, input),
    ...config.mounts
      .filter(({ containerPath, isResolved }) => isResolved && input.options.fillFromImage?.includes(containerPath))
      .map(
        ({ containerPath }) =>
          `${containerPath} is not populated from the image, because others can change its path on the node.`,
      ),
    ...(lacksVirtualIps ? [withoutVirtualIps] : []),
    ...(lacksDockerDns
      ? [`Cluster DNS uses IPv6, so nothing answers at 127.0.0.11. If it needs a resolver, use ${dockerDns.address}.`]
      : []),
  ];
}

const withoutVirtualIps =
  "Its node runs without kubun's DNS or kernel Service proxy, so service names resolve to pod addresses, which change " +
  "(endpoint_mode: dnsrr). If it resolves a name only once, set restart: true in its depends_on.";

function differencesOfImage(
  config: ContainerConfig,
  { options, image, features }: ContainerOptionsInput,
): readonly string[] {
  if (!features.imageOverrides) {
    const isAffected = options.fillFromImage !== undefined || options.healthcheck?.fromImage === true;
    return isAffected
      ? [`With ${features.runtimeName}, volumes are not populated from the image, and its HEALTHCHECK is not run.`]
      : [];
  }
  const isMounted = (path: string) =>
    config.mounts.some(({ containerPath }) => `${path}/`.startsWith(`${containerPath}/`));
  return (image.volumes ?? [])
    .filter((path) => !isMounted(path))
    .map((path) => `The image keeps data in ${path}, which is lost when the container restarts. Mount a volume there.`);
}

/** Returns the message for the option `inspectImage`. Its size is limited, because the image is untrusted. */
export function describeImage(
  { volumes = [], tcpPorts = [], healthcheck, repoDigests }: ImageStatus,
  name: string,
  features: ContainerOptionsInput["features"],
): string {
  const paths = volumes.filter((path) => path.length <= 255).slice(0, 50);
  const repositoryOf = (reference: string) => imageRepositoryOf(normalizeImageName(reference) ?? reference);
  return JSON.stringify({
    volumes: paths,
    hasHealthcheck: healthcheck !== undefined,
    port: tcpPorts.length === 1 ? tcpPorts[0] : undefined,
    digest: repoDigests.findLast((each) => repositoryOf(each) === repositoryOf(name))?.split("@")[1],
    // Docker and CRI runtimes can report a digest for a local build, which no registry has.
    mayBeLocal: !features.imageOverrides,
  });
}
