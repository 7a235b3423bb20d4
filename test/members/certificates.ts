/** Member certificates. They are cached for the whole process, because creating them is slow. */
import type { PeerTls } from "#store/member/index.ts";
import { peerCertificate } from "#store/member/index.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";

const nowMs = Date.now();
const authorities = new Map<string, Promise<{ readonly certificate: string; readonly key: string }>>();
const issued = new Map<string, Promise<PeerTls>>();

export interface PeerCertificateSubject {
  readonly clusterId: string;
  readonly memberId: number;
  /** CAs with different names do not trust each other. */
  readonly authority?: string;
}

export function peerTls(named: PeerCertificateSubject): Promise<PeerTls> {
  const key = JSON.stringify(named);
  let tls = issued.get(key);
  if (tls === undefined) issued.set(key, (tls = issue(named)));
  return tls;
}

async function issue({ authority: name = "peers", ...member }: PeerCertificateSubject): Promise<PeerTls> {
  let made = authorities.get(name);
  if (made === undefined) {
    authorities.set(name, (made = createCa({ commonName: `kubun-${name}`, nowMs, validDays: 1 })));
  }
  const authority = await made;
  const pair = await issueCertificate(authority, { ...peerCertificate(member), nowMs, validDays: 1 });
  return { ca: authority.certificate, cert: pair.certificate, key: pair.key };
}
