/** The ports, mounts and environment of a pod template. The values in Secrets are never shown here. */
import { useState } from "preact/hooks";
import { objectPath } from "#api/client/index.ts";
import { containersOf, type PodDependency, envFromDependenciesOf } from "#api/index.ts";
import type { ConfigMap, Container, PodSpec } from "#api/types/core.v1.ts";
import { mountsOf, type EnvVarSummary, envVarSummaryOf } from "../../model/containers.ts";
import { Button, Card, chips, DescriptionList, ObjectLink } from "../components/basics.tsx";
import { requestJson, withQuery } from "../state/api.ts";
import { resourceForKind } from "../state/discovery.ts";
import { useAsyncResult } from "../state/lists.ts";
import { selectedTime } from "../state/navigation.ts";
import { t } from "../state/preferences.ts";
import { abbreviateDigests } from "../../model/summaries.ts";

interface ContainersProps {
  readonly spec: PodSpec;
  readonly namespace: string | undefined;
}

const mask = "••••••";

export function Containers({ spec, namespace }: ContainersProps) {
  return (
    <div class="pair">
      {containersOf(spec).map((container) => (
        <ContainerCard key={container.name} container={container} spec={spec} namespace={namespace} />
      ))}
    </div>
  );
}

function ContainerCard({ container, spec, namespace }: ContainersProps & { readonly container: Container }) {
  const { name, image, ports = [], env = [] } = container;
  const [isRevealed, setRevealed] = useState(false);
  const variables = [...useImportedVariables(container, namespace), ...env.map(envVarSummaryOf)];
  const link = (source: PodDependency) => (
    <ObjectLink to={{ ...source, namespace }}>
      {source.kind} {source.name}
    </ObjectLink>
  );
  const mounts = mountsOf(container, spec).map(({ path, isReadOnly, source }) => (
    <div class="line">
      <code>{path}</code>
      <span class="muted">
        {typeof source === "string" ? source : link(source)}
        {isReadOnly && ` · ${t.readOnly}`}
      </span>
    </div>
  ));
  const environment = variables.map(({ name: key, value, source, isSensitive }) => (
    <div class="line">
      <code>
        {key}={source?.kind === "Secret" || (isSensitive && !isRevealed) ? mask : (value ?? "…")}
      </code>
      {source && <span class="muted">{link(source)}</span>}
    </div>
  ));
  const reveal = variables.some(({ isSensitive }) => isSensitive) && (
    <Button icon="show" isPressed={isRevealed} onClick={() => setRevealed(!isRevealed)}>
      {t.show}
    </Button>
  );
  const portTexts = ports.map(
    ({ hostPort, containerPort, protocol }) => `${hostPort ? `${hostPort} → ` : ""}${containerPort}/${protocol}`,
  );
  return (
    <Card title={t.containerNamed(name)} aside={reveal}>
      <DescriptionList
        items={[
          [t.image, <span title={image}>{abbreviateDigests(image ?? "")}</span>],
          [t.ports, chips(portTexts)],
          [t.mounts, mounts],
          [t.environment, environment],
        ]}
      />
    </Card>
  );
}

/** Returns the variables from `envFrom`, without their values. An object that cannot be read is shown as `*`. */
function useImportedVariables(container: Container, namespace: string | undefined): readonly EnvVarSummary[] {
  const sources = envFromDependenciesOf(container);
  const paths = sources.map((source) =>
    withQuery(objectPath(resourceForKind(source)!, { namespace, name: source.name }), { at: selectedTime.value }),
  );
  const keysAt = (path: string, signal: AbortSignal) =>
    requestJson<ConfigMap>(path, { signal }).then(
      ({ data = {} }) => Object.keys(data),
      () => undefined,
    );
  const keys = useAsyncResult(paths.join(), (signal) => Promise.all(paths.map((path) => keysAt(path, signal)))).value;
  return sources.flatMap((source, index) =>
    (keys?.[index] ?? ["*"]).map((key) => ({ name: source.prefix + key, source })),
  );
}
