/** Combines the two sources of policies and webhooks: the plugin's static manifest directory and the API. */
import { configurationKind } from "#api/crd/index.ts";
import { forbiddenField, invalidValue, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import type { AdmissionRequest, PluginConfiguration, PluginContext } from "../plugin.ts";

export interface AdmissionSourcesOptions<T> {
  readonly kind: string;
  readonly definitions: readonly ResourceDefinition[];
  /** Called once per source. The returned function yields the same array until an object changes. */
  readonly compile: (source: Pick<PluginContext, "derived">) => () => readonly T[];
  /**
   * Matches requests that are exempt from the policies and webhooks defined in the API, so that a broken policy or
   * webhook can always be deleted.
   */
  readonly isExempt: (request: AdmissionRequest) => boolean;
}

export interface AdmissionSources<T> {
  configure(configuration: PluginConfiguration): Promise<void>;
  /** Returns the entries that apply to the request, static entries first. */
  of(request: AdmissionRequest): readonly T[];
}

const none: readonly never[] = [];

export function createAdmissionSources<T>(
  context: PluginContext,
  options: AdmissionSourcesOptions<T>,
): AdmissionSources<T> {
  const { kind, definitions, compile, isExempt } = options;
  const ofApi = compile(context);
  let ofDirectory: readonly T[] = none;
  return {
    async configure({ document, readManifests }) {
      const path = document === undefined ? undefined : configurationOf(kind).read(document).staticManifestsDir;
      if (!path) return;
      await context.staticDirectories.follow({
        path,
        definitions,
        read: () => readManifests(path),
        onChange: (objects) => {
          ofDirectory = compile(fixedSource(objects, definitions))();
        },
      });
    },
    of(request) {
      if (request.client === undefined) return none;
      if (isExempt(request)) return ofDirectory;
      return ofDirectory.length === 0 ? ofApi() : [...ofDirectory, ...ofApi()];
    },
  };
}

function fixedSource(
  objects: readonly KubeObject[],
  definitions: readonly ResourceDefinition[],
): Pick<PluginContext, "derived"> {
  return {
    derived({ resource }, derive) {
      const { kind } = definitions.find(({ plural }) => plural === resource)!;
      const derived = derive(objects.filter((each) => each.kind === kind) as never[]);
      return () => derived;
    },
  };
}

const configurationOf = (kind: string) =>
  configurationKind<{ readonly staticManifestsDir?: string; readonly kubeConfigFile?: string }>({
    group: "apiserver.config.k8s.io",
    versions: ["v1"],
    kind,
    schema: {
      type: "object",
      properties: { staticManifestsDir: { type: "string" }, kubeConfigFile: { type: "string" } },
    },
    validate: ({ staticManifestsDir: path, kubeConfigFile }) => [
      ...(path && !path.startsWith("/") ? [invalidValue("staticManifestsDir", path, "must be an absolute path")] : []),
      ...(kubeConfigFile ? [forbiddenField("kubeConfigFile", "kubun sends no credentials to webhooks")] : []),
    ],
  });
