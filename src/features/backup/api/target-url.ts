import { resticBackends } from "../restic/index.ts";
import { peerNodesBackupTarget, repositoryHostOf } from "./backups.ts";

export interface ParsedTarget {
  /** A restic URL without a password, an absolute path, `nodes`, or `node:NODE:/DIRECTORY`. */
  readonly url: string;
  readonly credentials: Readonly<Record<string, string>>;
}

export type TargetUrlFault = "Empty" | "Dash" | "Comma" | "Scheme";

/** Moves the user and password of a REST server's URL to the credentials. A `path` may still be relative. */
export function parseTargetUrl(
  text: string,
): (ParsedTarget & { readonly type: "node" | "path" | "remote" }) | TargetUrlFault {
  const [, scheme] = /^([a-z0-9]+):/.exec(text) ?? [];
  if (/^(local:)?\s*$/.test(text)) return "Empty";
  // ssh would parse such a host or user as an option.
  if (/^sftp:(\/\/)?([^@/]*@)?-/.test(text)) return "Dash";
  if (text.includes(",")) return "Comma";
  if (text === peerNodesBackupTarget || repositoryHostOf(text)?.directory?.startsWith("/"))
    return { type: "node", url: text, credentials: {} };
  if (scheme === undefined || scheme === "local")
    return { type: "path", url: text.replace(/^local:/, ""), credentials: {} };
  if (!resticBackends.includes(scheme) || /^s3:\/\/[^./:]+(\/|$)/.test(text)) return "Scheme";
  const [userInfo = "", user, password = ""] =
    (scheme === "rest" && /(?<=:\/\/)([^:/@]+)(?::([^/]*))?@/.exec(text)) || [];
  const credentials: ParsedTarget["credentials"] = user
    ? { RESTIC_REST_USERNAME: decodeURIComponent(user), RESTIC_REST_PASSWORD: decodeURIComponent(password) }
    : {};
  return { type: "remote", url: text.replace(userInfo, "").replace(/\/+$/, ""), credentials };
}
