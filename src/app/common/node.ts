/** Dependency slots that are available to components on both servers and workers. */
import type { Client, Transport } from "#api/client/index.ts";
import type { ProbationResult } from "#cluster/upgrade/io.ts";
import type { Cancel } from "#lib/base/index.ts";
import type { AdminSocketServer } from "../admin-socket/socket.ts";
import { defineComponentSlot } from "../components/component.ts";
import type { NodeIdentity } from "../config/data-directory/node-identity.ts";
import type { NodeAddressPlan } from "../config/network/addresses.ts";
import type { NodeCredentials } from "../subprocesses/api-access.host.ts";
import type { NodeTls } from "../subprocesses/protocol.ts";

/**
 * Why a node's components are being stopped.
 * - `left`: the node left its cluster and exits.
 * - `promoted` (from worker to server), `renewed` (certificates), `readdressed` (new IP address) and `failed` (a
 *   component that cannot restart on its own): the node restarts.
 * - `reopened`: the node restarts to open its store again, after a failure.
 * - `probation`: an upgrade is about to run the new binary as a child process, to test whether it is healthy. That test
 *   ends as `proven` or `rejected`.
 */
export type NodeStopReason =
  "left" | "promoted" | "renewed" | "readdressed" | "reopened" | "failed" | "probation" | ProbationResult;

/** Stops all components. `agent up` then uses the reason to decide whether to restart the node. */
export const endNode = defineComponentSlot<(why: NodeStopReason) => void>("end-node");

/** Called when a server has started its pods in offline mode while the rest of its startup waits for a quorum. */
export const onStartedOffline = defineComponentSlot<() => void>("on-started-offline");

export const nodeIdentity = defineComponentSlot<NodeIdentity>("node.json");

export interface PodNetwork {
  /** This node's pod CIDRs, one per IP family, separated by a comma. */
  readonly podCidr: string;
  readonly addresses: NodeAddressPlan;
}

export const podNetwork = defineComponentSlot<PodNetwork>("pod-network");

/** How a node's components reach the API server, and how the API server reaches the kubelet. */
export interface NodeAccess {
  /** Credentials for the subprocesses. */
  readonly credentials: NodeCredentials;
  /** Returns a client for the agent process that authenticates as the Service proxy. */
  readonly proxyClient: () => Client;
  /** Returns a transport with the same identity that supports thousands of concurrent watches. */
  readonly proxyTransport: () => Promise<Transport>;
  /** Returns the current certificates for the kubelet port (10250). */
  readonly kubeletTls: () => NodeTls;
  /** Calls `onChange` when `kubeletTls` has changed. */
  readonly followKubeletTls: (onChange: () => void) => Cancel;
  /** Returns the number of failed certificate renewals since the node started. */
  readonly failedRenewals: () => number;
  /** Returns the current client certificate, key and CA (all PEM) that this node uses to call servers. */
  readonly clientTls: () => { readonly ca: string; readonly cert: string; readonly key: string };
}

export const nodeAccess = defineComponentSlot<NodeAccess>("node-access");

/** A client for the agent process that authenticates as the node. */
export const nodeClient = defineComponentSlot<Client>("node-client");

/** The socket is opened before the first component starts. Components register their methods on it. */
export const adminSocketServer = defineComponentSlot<AdminSocketServer>("admin-socket-server");
