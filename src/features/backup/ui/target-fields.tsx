/** The fields of the setup form that choose a backup target, like `--to` and the credential flags. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { FormField } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";
import { nodeBackupTarget, peerNodesBackupTarget } from "../api/backups.ts";
import { type ParsedTarget, parseTargetUrl, type TargetUrlFault } from "../api/target-url.ts";

/** Each credential has the name of its key in the target's Secret. */
const remotes = {
  s3: {
    example: "https://s3.example.com/bucket",
    lines: ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    files: ["caCertificate"],
  },
  sftp: { example: "kubun@nas:/backups", lines: [], files: ["sshKey", "knownHosts"] },
  rest: {
    example: "https://nas:8000/",
    lines: ["RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD"],
    files: ["caCertificate"],
  },
} as const;

type RemoteKind = keyof typeof remotes;
type TargetKind = "nodes" | "directory" | RemoteKind;

export const verbatim = { spellcheck: false, autocapitalize: "off", autocomplete: "off" } as const;

export function TargetFields({ nodeNames }: { readonly nodeNames: readonly string[] }): JSX.Element {
  const kinds: readonly TargetKind[] = [
    ...(nodeNames.length > 1 ? (["nodes"] as const) : []),
    "directory",
    "s3",
    "sftp",
    "rest",
  ];
  const [kind, setKind] = useState(kinds[0]!);
  return (
    <>
      <FormField
        label={t.backupTarget}
        hint={kind === "directory" || kind === "sftp" ? t.backupTargetHints[kind] : undefined}
      >
        {(ids) => (
          <select
            {...ids}
            name="kind"
            value={kind}
            onChange={({ currentTarget }) => setKind(currentTarget.value as TargetKind)}
          >
            {kinds.map((each) => (
              <option key={each} value={each}>
                {t.backupTargets[each]}
              </option>
            ))}
          </select>
        )}
      </FormField>
      {kind === "directory" && <DirectoryFields nodeNames={nodeNames} />}
      {kind !== "directory" && kind !== "nodes" && <RemoteFields key={kind} kind={kind} />}
    </>
  );
}

/** Reads the values of `TargetFields`. */
export function targetFromForm(form: FormData): ParsedTarget | TargetUrlFault {
  const read = (name: string): string => (form.get(name) as string).trim();
  const kind = read("kind") as TargetKind;
  if (kind === "nodes") return parseTargetUrl(peerNodesBackupTarget);
  if (kind === "directory") return parseTargetUrl(nodeBackupTarget(read("node"), read("directory")));

  const address = read("address");
  const parsed = parseTargetUrl(address.startsWith(`${kind}:`) ? address : `${kind}:${address}`);
  if (typeof parsed === "string") return parsed;
  const credentials = { ...parsed.credentials };
  for (const name of remotes[kind].lines) if (read(name)) credentials[name] = read(name);
  // ssh rejects a key whose last line has no end.
  for (const name of remotes[kind].files) if (read(name)) credentials[name] = `${read(name)}\n`;
  return { url: parsed.url, credentials };
}

function DirectoryFields({ nodeNames }: { readonly nodeNames: readonly string[] }): JSX.Element {
  return (
    <div class="pair">
      <FormField label={t.node}>
        {(ids) => (
          <select {...ids} name="node">
            {nodeNames.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        )}
      </FormField>
      <FormField label={t.backupDirectory}>
        {(ids) => (
          <input {...ids} {...verbatim} name="directory" required pattern="/.+" placeholder="/mnt/disk/kubun" />
        )}
      </FormField>
    </div>
  );
}

function RemoteFields({ kind }: { readonly kind: RemoteKind }): JSX.Element {
  const { example, lines, files } = remotes[kind];
  return (
    <>
      <FormField label={t.backupAddress}>
        {(ids) => <input {...ids} {...verbatim} name="address" required placeholder={example} />}
      </FormField>
      {lines.map((name) => (
        <FormField key={name} label={t.backupCredentials[name]}>
          {(ids) =>
            /SECRET|PASSWORD/.test(name) ? (
              <input {...ids} name={name} type="password" autocomplete="new-password" />
            ) : (
              <input {...ids} {...verbatim} name={name} />
            )
          }
        </FormField>
      ))}
      {files.map((name) => (
        <FormField key={name} label={t.backupCredentials[name]}>
          {(ids) => <textarea {...ids} {...verbatim} name={name} rows={3} />}
        </FormField>
      ))}
    </>
  );
}
