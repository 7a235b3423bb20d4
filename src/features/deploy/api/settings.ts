/** Reads an application's settings back from its releases. The inverse of `applicationManifestsOf`. Pure. */
import { type Application, decodeSecretText, hiddenArgumentPrefix } from "#api/application/index.ts";
import type { Draft } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, Secret } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { type ApplicationState, declaredObjectsOf, findObject, ReleaseError } from "#features/releases/api/index.ts";

/** Returns undefined if the application is not deployed. Manual edits are not settings, but a deleted route stays deleted. */
export function deployedApplicationOf(state: ApplicationState): Application | undefined {
  const declared = declaredObjectsOf(state).map(({ manifest }) => manifest);
  const deployment = declared.find(({ kind }) => kind === "Deployment") as Draft<Deployment> | undefined;
  if (deployment === undefined) return undefined;

  const ingress = declared.find(({ kind }) => kind === "Ingress") as Draft<Ingress> | undefined;
  const { containers, volumes = [] } = deployment.spec!.template.spec!;
  const { image, args = [], ports, env = [], envFrom, volumeMounts = [], resources } = containers[0]!;
  const find = (kind: string, name: string | undefined) => findObject(state.present, { kind, metadata: { name } });
  // A tenant can write a release, but only admission has checked the hosts of the live Ingress.
  const admitted = (find("Ingress", ingress?.metadata.name) as Draft<Ingress> | undefined)?.spec?.rules ?? [];
  const hosts = (ingress?.spec?.rules ?? []).flatMap(({ host }) => host ?? []);
  const secretName = envFrom?.[0]?.secretRef?.name;
  const secret = find("Secret", secretName) as Draft<Secret> | undefined;
  if (secretName !== undefined && secret === undefined)
    throw new ReleaseError(
      `the Secret ${secretName}, which held the variables, was deleted; roll back, or delete the Deployment and deploy it again`,
    );
  const nameOf = (key: string) => env.find(({ value }) => value === `$(${key})`)?.name ?? key;
  const claimOf = (volume: string) => {
    const claimName = volumes.find(({ name }) => name === volume)?.persistentVolumeClaim?.claimName;
    const { spec } = (find("PersistentVolumeClaim", claimName) as Draft<PersistentVolumeClaim> | undefined) ?? {};
    const size = String(spec?.resources?.requests?.["storage"] ?? "1Gi");
    return { size, ...(spec?.storageClassName && { storageClass: spec.storageClassName }) };
  };
  const values = Object.entries(secret?.data ?? {}).map(([key, value]) => [key, decodeSecretText(value)] as const);
  const { hidden = [], variables = [] } = Object.groupBy(values, ([key]) =>
    key.startsWith(hiddenArgumentPrefix) ? "hidden" : "variables",
  );
  return {
    name: deployment.metadata.name!,
    image: image!,
    args: args.map((each) => hidden.find(([key]) => each === `$(${key})`)?.[1] ?? each.replaceAll("$$", "$")),
    port: ports?.[0]?.containerPort,
    hosts: hosts.filter((host) => admitted.some((rule) => rule.host === host)),
    env: new Map(variables.map(([key, value]) => [nameOf(key), value])),
    volumes: volumeMounts.map(({ name, mountPath }) => ({ path: mountPath, ...claimOf(name) })),
    replicas: deployment.spec!.replicas,
    memory: resources?.limits?.["memory"] as string | undefined,
  };
}
