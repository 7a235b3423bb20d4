/** Makes a node's kubelet replace its pods' tokens and its pod network keys when a rotation calls for it. */
import { limitReportedPods, type RotationNotice } from "#store/cluster/index.ts";

/** The methods that replace credentials start the work, and are polled until it is done. */
export interface KubeletCredentials {
  /** Resolves when no quarantined client has an open request. */
  closeQuarantinedStreams(): Promise<void>;
  /** Returns the running pods, as `namespace/name`, that have a projected token with another key ID. */
  refreshTokens(keyId: string): Promise<readonly string[]>;
  /** Returns whether the node uses and publishes only keys that it generated for this rotation. */
  replaceNetworkKeys(rotationId: string): Promise<boolean>;
}

export class KubeletCredentialRenewer {
  readonly #kubelet: KubeletCredentials;
  /** The key that has signed the tokens of all pods. */
  #tokenKeyId: string | undefined;

  constructor(kubelet: KubeletCredentials) {
    this.#kubelet = kubelet;
  }

  closeQuarantinedStreams(): Promise<void> {
    return this.#kubelet.closeQuarantinedStreams();
  }

  hasTokensOf({ tokenKeyId }: RotationNotice): boolean {
    return tokenKeyId === undefined || tokenKeyId === this.#tokenKeyId;
  }

  /** Returns the pods that still have old tokens, or undefined while the node has nothing to report. */
  async follow({ rotation, tokenKeyId }: RotationNotice): Promise<readonly string[] | undefined> {
    const hasNewKeys = rotation?.phase === "tokens" && (await this.#kubelet.replaceNetworkKeys(rotation.id));
    if (tokenKeyId === undefined) return undefined;
    const pods = tokenKeyId === this.#tokenKeyId ? [] : await this.#kubelet.refreshTokens(tokenKeyId);
    if (pods.length === 0) this.#tokenKeyId = tokenKeyId;
    return hasNewKeys ? limitReportedPods(pods) : undefined;
  }
}
