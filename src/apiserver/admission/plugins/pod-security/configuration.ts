/**
 * PodSecurityConfiguration (pod-security.admission.config.k8s.io/v1): default levels for unlabeled namespaces, and
 * exemptions. Pure.
 */
import { type FieldError, invalidValue } from "#api/index.ts";
import { configurationKind } from "#api/crd/index.ts";
import {
  type PodSecurityLevel,
  podSecurityLevels,
  type PodSecurityMode,
  type PodSecurityModes,
  privilegedModes,
  versionPattern,
} from "./policy.ts";

export interface PodSecurityConfiguration {
  readonly defaults: PodSecurityModes;
  readonly exemptions: Exemptions;
}

export interface Exemptions {
  /** Applies only to users who create pods directly. A Deployment's pods are created by a controller. */
  readonly usernames: readonly string[];
  readonly runtimeClasses: readonly string[];
  readonly namespaces: readonly string[];
}

interface File {
  /** Entries such as `enforce: baseline` and `enforce-version: latest`. */
  readonly defaults: Readonly<Record<string, string>>;
  readonly exemptions: Exemptions;
}

const modes = ["enforce", "audit", "warn"] as const satisfies readonly PodSecurityMode[];
const text = { type: "string" } as const;
const names = { type: "array", items: text, default: [] };

const fileKind = configurationKind<File>({
  group: "pod-security.admission.config.k8s.io",
  versions: ["v1", "v1beta1", "v1alpha1"],
  kind: "PodSecurityConfiguration",
  schema: {
    type: "object",
    properties: {
      defaults: {
        type: "object",
        default: {},
        properties: Object.fromEntries(
          modes.flatMap((mode) => [
            [mode, { ...text, default: "privileged" }],
            [`${mode}-version`, { ...text, default: "latest" }],
          ]),
        ),
      },
      exemptions: {
        type: "object",
        default: {},
        properties: { usernames: names, runtimeClasses: names, namespaces: names },
      },
    },
  },
  validate: ({ defaults }) => modes.flatMap((mode) => problemsOf(mode, defaults)),
});

function problemsOf(mode: PodSecurityMode, defaults: File["defaults"]): readonly FieldError[] {
  const level = defaults[mode]!;
  const version = defaults[`${mode}-version`]!;
  const path = `defaults.${mode}`;
  return [
    ...(podSecurityLevels.includes(level)
      ? []
      : [invalidValue(path, level, `must be one of ${podSecurityLevels.join(", ")}`)]),
    ...(versionPattern.test(version) ? [] : [invalidValue(`${path}-version`, version, 'must be "latest" or "v1.x"')]),
  ];
}

export const defaultPodSecurityConfig: PodSecurityConfiguration = {
  defaults: privilegedModes,
  exemptions: { usernames: [], runtimeClasses: [], namespaces: [] },
};

/** Throws ConfigurationFileError. */
export function parsePodSecurityConfig(document: unknown): PodSecurityConfiguration {
  const { defaults, exemptions } = fileKind.read(document);
  const of = (mode: PodSecurityMode) => ({
    level: defaults[mode] as PodSecurityLevel,
    version: defaults[`${mode}-version`]!,
  });
  return { defaults: { enforce: of("enforce"), audit: of("audit"), warn: of("warn") }, exemptions };
}
