/**
 * Provides the contents of `podCertificate` and `clusterTrustBundle` projections. The node watches those two kinds only
 * while it has a pod with such a projection. Private keys are generated here, and never sent to the API.
 */
import { type Client, createInformer, resourceReferences, type RunningInformer } from "#api/client/index.ts";
import { canonicalJson, keyOf, terminalConditionOf, parseTime } from "#api/index.ts";
import type { ClusterTrustBundle, PodCertificateRequest } from "#api/types/certificates.v1.ts";
import type { Pod, PodCertificateProjection } from "#api/types/core.v1.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { generateKeyAndCsr } from "#lib/pki/index.ts";
import type { KubeletEvents } from "../events.ts";
import { specOf, usedVolumesOf } from "../pod/pod-spec.ts";

export interface CertificateSourcesOptions {
  readonly world: World;
  readonly client: Client;
  readonly events: KubeletEvents;
  readonly nodeName: string;
  /** Called when a signer has answered one of the pod's requests, or a trust bundle has changed. */
  readonly onChange: (podUid: string) => void;
}

/** PEM-encoded. */
export interface PodCertificateCredential {
  readonly key: string;
  readonly chain: string;
}

/** The state of one projection. During a renewal it has both the old credential and a request. */
interface Slot {
  credential?: PodCertificateCredential;
  request?: { readonly key: string; readonly objectKey: string };
  /** Why there is no newer credential. */
  problem: string;
  /** When to make the next request. */
  dueAtMs: number;
}

interface Informers {
  readonly bundles: RunningInformer<ClusterTrustBundle>;
  readonly requests: RunningInformer<PodCertificateRequest>;
}

const { clusterTrustBundles, podCertificateRequests, nodes, serviceAccounts } = resourceReferences;
/** A request that yields no certificate, even a denied one, is replaced after this time. */
const signerTimeoutMs = 10 * 60_000;
const retryMs = 10_000;
const syncTimeoutMs = 10_000;

export class CertificateSources {
  readonly #options: CertificateSourcesOptions;
  /** Keyed by pod UID, then by `slotKey`. */
  readonly #pods = new Map<string, Map<string, Slot>>();
  #informers: Informers | undefined;

  constructor(options: CertificateSourcesOptions) {
    this.#options = options;
  }

  /** Collects issued certificates, and makes the requests that are due. Returns the time of the next call, if any. */
  async renew(pod: Pod): Promise<number | undefined> {
    const sources = usedVolumesOf(pod).flatMap(({ projected }) => projected?.sources ?? []);
    if (!sources.some((each) => each.podCertificate ?? each.clusterTrustBundle)) return undefined;
    const slots = this.#pods.getOrInsertComputed(pod.metadata.uid, () => new Map());
    await this.#watch();
    for (const { podCertificate: projection } of sources) {
      if (!projection) continue;
      const slot = slots.getOrInsert(slotKey(projection), { problem: "", dueAtMs: 0 });
      this.#takeAnswer(pod, slot);
      if (slot.dueAtMs <= this.#options.world.clock.now()) await this.#request(pod, projection, slot);
    }
    return slots.size > 0 ? Math.min(...slots.values().map(({ dueAtMs }) => dueAtMs)) : undefined;
  }

  /** Throws until the first certificate is issued. */
  credentialOf(pod: Pod, projection: PodCertificateProjection): PodCertificateCredential {
    const slot = this.#pods.get(pod.metadata.uid)?.get(slotKey(projection));
    if (!slot?.credential) throw new Error(`credential bundle is not issued yet: ${slot?.problem}`);
    return slot.credential;
  }

  /** Throws until the bundles are known, because an empty list would erase the file of an optional projection. */
  trustBundles(): Iterable<ClusterTrustBundle> {
    if (!this.#informers?.bundles.hasSynced) throw new Error("ClusterTrustBundles have not been listed yet");
    return this.#informers.bundles.list();
  }

  forget(podUid: string): void {
    this.#pods.delete(podUid);
    if (this.#pods.size === 0) this.stop();
  }

  stop(): void {
    this.#informers?.bundles.stop();
    this.#informers?.requests.stop();
    this.#informers = undefined;
  }

  async #watch(): Promise<void> {
    const { bundles, requests } = (this.#informers ??= this.#startInformers());
    if (bundles.hasSynced && requests.hasSynced) return;
    const late = Promise.withResolvers<never>();
    const message = "timed out waiting for ClusterTrustBundles and PodCertificateRequests";
    const cancel = this.#options.world.clock.after(syncTimeoutMs, () => late.reject(new Error(message)));
    await Promise.race([Promise.all([bundles.synced, requests.synced]), late.promise]).finally(cancel);
  }

  #startInformers(): Informers {
    const { world, client, nodeName, onChange } = this.#options;
    const bundles = createInformer({ world, client, resource: clusterTrustBundles });
    const fieldSelector = `spec.nodeName=${nodeName}`;
    const requests = createInformer({ world, client, resource: podCertificateRequests, fieldSelector });
    bundles.subscribe(() => this.#pods.keys().forEach((podUid) => onChange(podUid)));
    requests.subscribe(({ object }) => {
      if (terminalConditionOf(object)) onChange(object.spec.podUID);
    });
    bundles.start();
    requests.start();
    return { bundles, requests };
  }

  #takeAnswer(pod: Pod, slot: Slot): void {
    const answered = slot.request && this.#informers?.requests.get(slot.request.objectKey);
    const outcome = answered && terminalConditionOf(answered);
    if (!outcome) return;
    const { key } = slot.request!;
    delete slot.request;
    if (outcome.type === "Issued") {
      slot.credential = { key, chain: answered.status!.certificateChain! };
      slot.dueAtMs = parseTime(answered.status!.beginRefreshAt)!;
      return;
    }
    slot.problem = `PodCertificateRequest ${keyOf(answered)} is ${outcome.type}: ${outcome.reason}: ${outcome.message}`;
    this.#options.events.pod(pod, "Warning", outcome.type, slot.problem);
  }

  /** Never rejects, because the pod's other volumes must stay current while a renewal is failing. */
  async #request(pod: Pod, projection: PodCertificateProjection, slot: Slot): Promise<void> {
    const { world, events } = this.#options;
    if (slot.credential && slot.request) events.pod(pod, "Warning", "CertificateOverdueForRefresh", slot.problem);
    try {
      const { key, request } = await generateKeyAndCsr(projection.keyType!);
      slot.request = { key, objectKey: keyOf(await this.#create(pod, projection, request)) };
      slot.problem = `signer ${projection.signerName} has not answered PodCertificateRequest ${slot.request.objectKey}`;
      slot.dueAtMs = world.clock.now() + signerTimeoutMs;
      // The watch may have delivered the outcome before the create response arrived.
      this.#takeAnswer(pod, slot);
    } catch (error) {
      slot.problem = errorMessage(error);
      slot.dueAtMs = world.clock.now() + (slot.credential ? retryMs : 0);
      if (slot.credential) events.pod(pod, "Warning", "CertificateOverdueForRefresh", slot.problem);
    }
  }

  async #create(pod: Pod, projection: PodCertificateProjection, stub: Uint8Array): Promise<PodCertificateRequest> {
    const { client, nodeName } = this.#options;
    const { signerName = "", maxExpirationSeconds, userAnnotations } = projection;
    const { name = "", namespace = "", uid = "" } = pod.metadata;
    const serviceAccountName = specOf(pod).serviceAccountName || "default";
    const [node, account] = await Promise.all([
      client.get(nodes, { name: nodeName }),
      client.get(serviceAccounts, { namespace, name: serviceAccountName }),
    ]);
    return client.create(podCertificateRequests, {
      metadata: { namespace, generateName: "req-", ownerReferences: [{ apiVersion: "v1", kind: "Pod", name, uid }] },
      spec: {
        signerName,
        podName: name,
        podUID: uid,
        nodeName,
        nodeUID: node.metadata.uid,
        serviceAccountName,
        serviceAccountUID: account.metadata.uid,
        stubPKCS10Request: stub.toBase64(),
        ...(maxExpirationSeconds === undefined ? {} : { maxExpirationSeconds }),
        ...(userAnnotations === undefined ? {} : { unverifiedUserAnnotations: userAnnotations }),
      },
    });
  }
}

/** Equal projections of one pod share a certificate. */
const slotKey = (projection: PodCertificateProjection): string => canonicalJson(projection);
