/**
 * What a worker says about its certificates. Its administrator may send anything, and all nodes depend on the reports.
 */
import {
  authorities,
  type AuthorityName,
  type KnownAuthority,
  type NodeCertificate,
  type NodeCertificates,
} from "#store/cluster/index.ts";

type Unknown<T> = { readonly [Key in keyof T]?: unknown };

const problemLengthMax = 1_000;
/** Further ones are no dates for JavaScript. */
const timeMsMax = 8.64e15;

/** Returns undefined if the report has another form. Fields that are not known here are left out. */
export function parseReport(node: string, report: Unknown<NodeCertificates>): NodeCertificates | undefined {
  const known = parseList(report.authorities, parseAuthority);
  const certificates = parseList(report.certificates, parseCertificate);
  if (known === undefined || certificates === undefined) return undefined;
  const { problem } = report;
  if (problem === undefined) return { node, authorities: known, certificates };
  if (typeof problem !== "string") return undefined;
  const shown = problem.slice(0, problemLengthMax).replaceAll(/\p{Cc}+/gu, " ");
  return { node, authorities: known, certificates, problem: shown };
}

function parseAuthority(of: Unknown<KnownAuthority>): KnownAuthority | undefined {
  const { name, fingerprint, notAfterMs, isSigning } = of;
  if (!isAuthority(name) || !isText(fingerprint) || !isTime(notAfterMs) || typeof isSigning !== "boolean")
    return undefined;
  return { name, fingerprint, notAfterMs, isSigning };
}

function parseCertificate(of: Unknown<NodeCertificate>): NodeCertificate | undefined {
  const { name, authority, issuer, isPublished, commonName, names, notBeforeMs, notAfterMs } = of;
  if (!isText(name) || !isAuthority(authority) || !isText(issuer) || typeof isPublished !== "boolean") return undefined;
  if (!isText(commonName) || !Array.isArray(names) || !names.every(isText)) return undefined;
  if (!isTime(notBeforeMs) || !isTime(notAfterMs)) return undefined;
  return { name, authority, issuer, isPublished, commonName, names, notBeforeMs, notAfterMs };
}

function parseList<T>(list: unknown, parse: (of: Unknown<T>) => T | undefined): readonly T[] | undefined {
  if (!Array.isArray(list)) return undefined;
  const parsed = list.flatMap((each: unknown) => parse((each ?? {}) as Unknown<T>) ?? []);
  return parsed.length === list.length ? parsed : undefined;
}

const isAuthority = (value: unknown): value is AuthorityName => authorities.includes(value as AuthorityName);
const isText = (value: unknown): value is string => typeof value === "string" && /^\P{Cc}{0,300}$/u.test(value);
const isTime = (value: unknown): value is number => typeof value === "number" && Math.abs(value) <= timeMsMax;
