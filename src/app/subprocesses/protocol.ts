/**
 * The protocol between the agent and its subprocesses. A subprocess sends `loaded`, and the agent replies with the node
 * configuration. All later messages are calls, in either direction. Arguments and results are structured clones.
 */
import type { MetricsComponent } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { DialRoute } from "#cluster/reverse-tunnel/index.ts";
import type { SocketAddress } from "#lib/linux/io.ts";
import type { KeyPair } from "#lib/pki/index.ts";
import type { ImageCommands } from "#node/images/index.ts";
import type { PoolCheck, ShutdownProgress } from "#node/kubelet/index.ts";
import type { KubeletTls } from "#node/kubelet/io.ts";
import type { OfflineModeMethods, ConnectivityState } from "#node/offline-mode/index.ts";
import type { ComponentEnvironment } from "../components/component.ts";
import type { ComponentStatus } from "../components/runner.ts";
import type { NodeAddressPlan } from "../config/network/addresses.ts";
import type { ApiAccess, NodeCredentials } from "./api-access.host.ts";

export const subprocessLoadedMessage = "loaded";
/** A subprocess that serves ports receives their sockets over this descriptor. */
export const fileChannelFd = 3;

export type MetricsSource = MetricsComponent | "certificates";

/** The agent's methods. Each subprocess is offered only those that it needs. */
export interface AgentMethods extends OfflineModeMethods {
  /** Sends the socket over `fileChannelFd`. Returns whether an earlier process may still be serving it. */
  readonly openSocket: (address: SocketAddress) => boolean;
  readonly closeSocket: (address: SocketAddress) => void;
  /** Signals that the subprocess is serving all its sockets, so earlier processes can drain and exit. */
  readonly completeHandover: () => void;
  readonly writeAccessLog: (lines: readonly string[]) => Promise<void>;
  /** Returns the Prometheus text format. Rejects if the source is not running. */
  readonly readMetrics: (source: MetricsSource) => Promise<string>;
  /** Returns the address at which the node's kubelet can be reached right now. */
  readonly reachKubelet: (node: Node) => Promise<DialRoute>;
  /** Passes the names of the nodes that this node cannot reach on to the HTTP proxy. */
  readonly reportEjectedNodes: (names: readonly string[]) => void;
}

/** Each subprocess's methods, keyed by the name in `agent part <name>`. */
export interface SubprocessMethods {
  readonly kubelet: KubeletMethods;
  readonly services: {
    readonly start: (setup: ServicesSetup) => Promise<void>;
    readonly readMetrics: (source: "kube-proxy" | "kube-dns") => string;
  };
  readonly ingress: {
    readonly start: (setup: IngressSetup) => Promise<void>;
    /** May be called before `start`. */
    readonly useEjectedNodes: (names: readonly string[]) => void;
  };
}

export type SubprocessName = keyof SubprocessMethods;

/** Methods that every subprocess has. */
export interface CommonSubprocessMethods {
  readonly ping: () => void;
  readonly useClusterFormat: (format: number) => void;
  readonly setLinkState: (state: ConnectivityState) => Promise<void>;
  /** Returns the lines that the components printed during startup. */
  readonly lines: () => readonly Parameters<ComponentEnvironment["print"]>[];
  readonly status: () => Promise<readonly ComponentStatus[]>;
  /**
   * Stops the components and exits, so the call never returns. A subprocess that serves ports returns instead, and
   * keeps serving them.
   */
  readonly stop: () => Promise<void>;
}

export interface KubeletMethods {
  /**
   * Prepares the machine for pods in `podCidr`, and rejects if it lacks a requirement. Returns the node's pod network
   * address for each IP family, or undefined with the simulated runtime. Idempotent.
   */
  readonly prepare: (podCidr: string) => Promise<readonly string[] | undefined>;
  /** Must be called after `prepare`. */
  readonly start: (setup: KubeletSetup) => Promise<void>;
  readonly useCertificates: (tls: NodeTls) => void;
  /** This method and the next two are described in `KubeletCredentials`. */
  readonly closeQuarantinedStreams: () => void;
  readonly refreshTokens: (keyId: string) => readonly string[];
  readonly replaceNetworkKeys: (rotationId: string) => boolean;
  /** Begins a graceful node shutdown, unless one has begun. */
  readonly stopPods: () => ShutdownProgress;
  readonly checkPool: (timeMsMax: number) => Promise<PoolCheck | undefined>;
  readonly callImages: (method: keyof ImageCommands, parameters: readonly unknown[]) => Promise<unknown>;
}

export interface KubeletSetup {
  readonly role: "server" | "worker";
  readonly isOnlyServer: boolean;
  readonly addresses: NodeAddressPlan;
  /**
   * A kubelet may read only its own Node. Routes and NetworkPolicies need all Nodes, so they use the `proxy` identity.
   */
  readonly api: Pick<NodeCredentials, "kubelet" | "proxy">;
  readonly tls: NodeTls;
}

/** Certificates for the kubelet port (10250). */
export interface NodeTls extends KubeletTls {
  /** Client certificate for fetching images from other kubelets. */
  readonly client: KeyPair;
}

export type ServicesSetup = Pick<NodeCredentials, "proxy" | "dns">;

export interface IngressSetup {
  /** Points to the API relay in the agent. */
  readonly api: ApiAccess;
}
