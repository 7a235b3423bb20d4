/** Project checks that the schema cannot express: references must resolve, and settings must not conflict. */
import type { ComposeService, Project } from "../model.ts";
import { Diagnostics } from "../diagnostics.ts";
import { dependenciesOf, withDependencies } from "./selection.ts";

/** `disabled` lists the services that no profile enables. */
export function checkProject(project: Project, disabled: readonly string[], notes: Diagnostics): void {
  const containerNames = new Map<string, string>();
  for (const [name, service] of Object.entries(project.services)) {
    const reject = (key: string, text: string) => notes.reject(["services", name, ...(key ? [key] : [])], text);
    for (const [key, text] of [...conflictsOf(service), ...missingOf(project, service)]) reject(key, text);
    for (const [other, { required }] of Object.entries(service.depends_on ?? {})) {
      if (Object.hasOwn(project.services, other) || (!required && disabled.includes(other))) continue;
      reject("depends_on", disabled.includes(other) ? `no profile enables ${other}` : `there is no service ${other}`);
    }
    if (withDependencies(project, dependenciesOf(project, name)).includes(name)) {
      reject("depends_on", `${name} depends on itself, through ${dependenciesOf(project, name).join(" or ")}`);
    }
    const { container_name: containerName } = service;
    if (containerName === undefined) continue;
    if (containerNames.has(containerName))
      reject("container_name", `${containerNames.get(containerName)} already uses this name`);
    containerNames.set(containerName, name);
  }
  for (const section of ["secrets", "configs"] as const) {
    for (const [name, { external, file, environment, content }] of Object.entries(project[section] ?? {})) {
      const sources = [file, environment, content].filter((each) => each !== undefined).length;
      if (sources > 1 || (sources === 0 && !external))
        notes.reject([section, name], "specify exactly one source, such as file");
    }
  }
}

/** Reports whether a service and its dependencies would pass `checkProject` if they were enabled. */
export function isValidService(project: Project, name: string): boolean {
  const notes = new Diagnostics(() => undefined);
  const services = Object.fromEntries(withDependencies(project, [name]).map((each) => [each, project.services[each]!]));
  checkProject({ ...project, services }, [], notes);
  return !notes.hasErrors;
}

type KeyError = readonly [key: string, text: string];

function* conflictsOf(service: ComposeService): Iterable<KeyError> {
  const { image, build, healthcheck, deploy, scale } = service;
  if (!image && !build) yield ["", "a service needs image or build"];
  if (build?.dockerfile && build.dockerfile_inline) yield ["build", "use dockerfile or dockerfile_inline, not both"];
  if (service.network_mode && Object.keys(service.networks ?? {}).length > 0)
    yield ["networks", "use network_mode or networks, not both"];
  if (!["CMD", "CMD-SHELL", "NONE", undefined].includes(healthcheck?.test?.[0])) {
    yield ["healthcheck", "the test must begin with CMD, CMD-SHELL or NONE"];
  }
  if (service.container_name && (scale ?? deploy?.replicas ?? 1) > 1)
    yield ["container_name", "several replicas cannot share a container name"];
  const { limits, reservations } = deploy?.resources ?? {};
  const twins = {
    scale: [scale, deploy?.replicas],
    cpus: [service.cpus, limits?.cpus],
    mem_limit: [service.mem_limit, limits?.memory],
    mem_reservation: [service.mem_reservation, reservations?.memory],
    pids_limit: [service.pids_limit, limits?.pids],
  };
  for (const [key, [own, ofDeploy]] of Object.entries(twins)) {
    if (own !== undefined && ofDeploy !== undefined && own !== ofDeploy)
      yield [key, "conflicts with the value under deploy"];
  }
}

function* missingOf(project: Project, service: ComposeService): Iterable<KeyError> {
  const references = {
    networks: Object.keys(service.networks ?? {}),
    volumes: (service.volumes ?? []).flatMap(({ type, source }) => (type === "volume" && source ? [source] : [])),
    secrets: [...(service.secrets ?? []), ...(service.build?.secrets ?? [])].map(({ source }) => source),
    configs: (service.configs ?? []).map(({ source }) => source),
  };
  for (const section of ["networks", "volumes", "secrets", "configs"] as const) {
    for (const name of references[section]) {
      if (!Object.hasOwn(project[section] ?? {}, name))
        yield [section, `${name} is not declared under the top-level key ${section}`];
    }
  }
}
