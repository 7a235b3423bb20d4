/**
 * Reaches a volume's files through a pod that mounts it, but needs no image
 * (docs/internals/volumes.md#the-order-of-an-import).
 */
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  containerOptionsPrefix,
  type Draft,
  isReason,
  pvcResyncPatchOf,
  volumeCommand,
  volumesMountedReason,
} from "#api/index.ts";
import type { PersistentVolumeClaim, Pod, ResourceRequirements } from "#api/types/core.v1.ts";
import {
  type ConnectionOptions,
  openSession,
  podStreamPath,
  runRemoteCommand,
  type Session,
} from "#cli/connection/index.ts";
import { type Io, UsageError, withProgress } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { errorMessage, formatBytes, sleep } from "#lib/base/index.ts";

export interface MountedVolume extends AsyncDisposable {
  readonly nodeName: string;
  /**
   * Runs an action of `volumeCommand`, and returns the number of bytes transferred.
   *
   * @throws UsageError with the node's explanation
   */
  run(action: "is-empty" | "export" | "import" | "replace", streams: Streams): Promise<number>;
}

interface Streams {
  readonly input?: AsyncIterable<Uint8Array>;
  readonly output?: (bytes: Uint8Array) => Promise<void> | void;
}

interface MountRequest {
  readonly claim: PersistentVolumeClaim;
  /** Where to create the volume if the claim has none. */
  readonly nodeName?: string | undefined;
}

const { pods, events, persistentVolumeClaims } = resourceReferences;
const container = "volume";
const mountMsMax = 60_000;

export async function mountVolume(
  io: Io,
  options: ConnectionOptions,
  session: Session,
  request: MountRequest,
): Promise<MountedVolume> {
  const { client, namespace } = session;
  const claimName = request.claim.metadata.name;
  let pod = await client.create(pods, podOf(request, {})).catch((error: unknown) => {
    if (!isReason(error, "Forbidden")) throw error;
    // A ResourceQuota may require limits.
    return client.create(pods, podOf(request, { limits: { cpu: "10m", memory: "16Mi" } }));
  });
  await using cleanup = new AsyncDisposableStack();
  const { name = "", uid } = pod.metadata;
  const unmount = async () => {
    // Ctrl-C aborts the requests of the first session.
    const own = io.signal.aborted ? await openSession({ ...io, signal: AbortSignal.timeout(5000) }, options) : session;
    await undefinedIfNotFound(own.client.delete(pods, { namespace, name }, { preconditions: { uid } }));
    if (!pod.spec.nodeName) return;
    // Pods that have been waiting for the volume retry at once.
    const patch = pvcResyncPatchOf(pod.spec.nodeName, uid);
    await undefinedIfNotFound(
      own.client.patch(persistentVolumeClaims, { namespace, name: claimName }, patch, { type: "merge" }),
    );
  };
  cleanup.defer(() =>
    unmount().catch((error: unknown) =>
      io.error(`Warning: failed to clean up the pod ${name}: ${errorMessage(error)}\n`),
    ),
  );
  await withProgress(io, `mounting ${claimName}`, async () => {
    const startMs = io.clock.monotonicMs();
    while (pod.status?.containerStatuses?.[0]?.state?.waiting?.reason !== volumesMountedReason) {
      const waitedMs = io.clock.monotonicMs() - startMs;
      if (waitedMs > mountMsMax || pod.status?.phase === "Failed") {
        const { items } = await client.list(events, {
          namespace,
          fieldSelector: `involvedObject.uid=${uid},type=Warning`,
        });
        const cause = items.at(-1)?.message ?? pod.status?.message ?? "its node does not respond";
        const remedy = request.nodeName
          ? `choose another node than ${request.nodeName} with --node`
          : 'run "agent status" for next steps';
        throw new UsageError(`cannot mount ${claimName}: ${oneLine(cause)}; ${remedy}`);
      }
      await sleep(io.clock, Math.min(200, 15 + waitedMs / 4));
      pod = await client.get(pods, { namespace, name });
    }
  });
  const held = cleanup.move();
  return {
    nodeName: pod.spec.nodeName!,
    run: (action, streams) => runAction(io, session, pod, action, streams),
    [Symbol.asyncDispose]: () => held.disposeAsync(),
  };
}

async function runAction(io: Io, session: Session, pod: Pod, action: string, { input, output }: Streams) {
  let total = 0;
  let messages = "";
  const error = (text: string) => {
    messages = (messages + text).slice(0, 2000);
  };
  const exitCode = await withProgress(io, "copying", ({ update }) => {
    const count = (bytes: Uint8Array) => {
      update(`copying: ${formatBytes((total += bytes.length))}`);
      return bytes;
    };
    async function* counted() {
      for await (const chunk of input!) yield count(chunk);
    }
    const write: Io["write"] = async (bytes, stream) =>
      stream === "stderr" ? error(new TextDecoder().decode(bytes)) : output?.(input ? bytes : count(bytes));
    const request = { container, command: [volumeCommand, action], stdin: input !== undefined, tty: false };
    return runRemoteCommand({ ...io, error, write }, session, podStreamPath(pod, "exec", request), {
      input: input && counted(),
      tty: false,
    });
  });
  const message = oneLine(messages.split("\n")[0].replace(/^error: /, ""));
  if (exitCode !== 0) throw new UsageError(message);
  if (message) io.error(`Warning: ${message}\n`);
  return total;
}

/** The pod meets the restricted Pod Security Standard. */
function podOf({ claim, nodeName }: MountRequest, resources: ResourceRequirements): Draft<Pod> {
  const annotations = { [containerOptionsPrefix + container]: JSON.stringify({ mountOnly: true }) };
  return {
    metadata: { namespace: claim.metadata.namespace, generateName: "volume-transfer-", annotations },
    spec: {
      restartPolicy: "Never",
      activeDeadlineSeconds: 24 * 3600,
      terminationGracePeriodSeconds: 0,
      automountServiceAccountToken: false,
      ...(nodeName && { nodeSelector: { "kubernetes.io/hostname": nodeName } }),
      // An existing volume can be reached only on its own node, even if that is cordoned.
      ...(claim.spec.volumeName && { tolerations: [{ operator: "Exists", effect: "NoSchedule" }] }),
      securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
      volumes: [{ name: "volume", persistentVolumeClaim: { claimName: claim.metadata.name } }],
      containers: [
        {
          name: container,
          image: "kubun.local/none",
          imagePullPolicy: "Never",
          resources,
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
          volumeMounts: [{ name: "volume", mountPath: "/volume" }],
        },
      ],
    },
  };
}
