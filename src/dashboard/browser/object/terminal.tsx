/** A shell in a container: xterm.js over the `pods/exec` WebSocket. */
import { FitAddon } from "@xterm/addon-fit";
import { Terminal as Xterm } from "@xterm/xterm";
import { useRef, useState } from "preact/hooks";
import type { Pod } from "#api/types/core.v1.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { shellTargets } from "../../model/log-lines.ts";
import { objectApiPath, wellKnownResources } from "../../model/resources.ts";
import { Button, EmptyState, ErrorNotice, Loading, Notice, Select } from "../components/basics.tsx";
import { runSocket } from "../state/api.ts";
import { clock } from "../state/clock.ts";
import { type ListSelector, useObjects, useAbortableEffect } from "../state/lists.ts";
import { isAllowed } from "../state/permissions.ts";
import { styleToken, t } from "../state/preferences.ts";

/** The first byte of each `v4.channel.k8s.io` message. */
const channel = { stdin: 0, stdout: 1, status: 3, resize: 4 } as const;
const shell = ["sh", "-c", "export TERM=xterm-256color; command -v bash >/dev/null && exec bash; exec sh"];

export function Terminal({ selection }: { readonly selection: ListSelector }) {
  const pods = useObjects(wellKnownResources.pods, selection);
  const running = shellTargets(pods.items);
  // Keep the selection as pods come and go, so that a command never goes to another container unnoticed.
  const [picked, setPicked] = useState<(typeof running)[number] | undefined>(undefined);
  const [round, setRound] = useState(0);
  if (picked === undefined && running[0] !== undefined) setPicked(running[0]);
  if (picked === undefined)
    return pods.error ? (
      <ErrorNotice error={pods.error} />
    ) : pods.isComplete ? (
      <EmptyState>{t.nothingRunning}</EmptyState>
    ) : (
      <Loading />
    );
  const offered = running.some(({ id }) => id === picked.id) ? running : [picked, ...running];
  const options = offered.map(({ id, pod, container }) => [id, `${pod.metadata.name} / ${container}`] as const);
  return (
    <>
      <div class="actions">
        <Select
          label={t.container}
          value={picked.id}
          options={options}
          onChange={(id) => setPicked(offered.find((each) => each.id === id))}
        />
        <Button icon="restart" onClick={() => setRound(round + 1)}>
          {t.newShell}
        </Button>
        <span class="muted">{t.leaveTerminal}</span>
      </div>
      <Shell key={`${picked.id} ${round}`} pod={picked.pod} container={picked.container} />
    </>
  );
}

function Shell({ pod, container }: { readonly pod: Pod; readonly container: string }) {
  const holder = useRef<HTMLDivElement>(null);
  const [end, setEnd] = useState<string | undefined>(undefined);
  useAbortableEffect(async (ended) => {
    const terminal = openTerminal(holder.current!, ended);
    const message = await connect(terminal, { pod, container }, ended).catch(() => whyRefused(pod));
    if (!ended.aborted) setEnd(message);
  }, []);
  return (
    <>
      {end && <Notice tone="idle">{end}</Notice>}
      <div class="terminal-frame">
        <div ref={holder} />
      </div>
    </>
  );
}

function openTerminal(element: HTMLElement, ended: AbortSignal): Xterm {
  Xterm.strings.promptLabel = t.tabs.terminal;
  const terminal = new Xterm({
    fontFamily: styleToken("mono"),
    fontSize: 13,
    lineHeight: 1.2,
    scrollback: 5_000,
    screenReaderMode: true,
    theme: { background: styleToken("terminal"), foreground: styleToken("on-terminal") },
    minimumContrastRatio: 4.5,
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(element);
  // Tab goes to the shell. Shift+Tab is left to the browser, so that keyboard focus is not trapped.
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === "Tab" && shiftKey));
  acceptInsertedText(terminal);
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(element);
  ended.addEventListener("abort", () => {
    observer.disconnect();
    terminal.dispose();
  });
  return terminal;
}

/** In its screen reader mode, xterm.js drops text that comes without a key, as from dictation or a phone's keyboard. */
function acceptInsertedText(terminal: Xterm): void {
  const field = terminal.textarea!;
  let isKeyDown = false;
  for (const type of ["keydown", "keyup", "blur"])
    terminal.element!.addEventListener(type, () => (isKeyDown = type === "keydown"), { capture: true });
  field.addEventListener("input", (event) => {
    const { inputType, data } = event as InputEvent;
    if (inputType === "insertText" && data && !isKeyDown) terminal.input(data);
  });
}

/** A browser opens no other WebSocket while one waits for a dead node. */
const openTimeoutMs = 10_000;

/** Runs the shell, and returns a message that explains why it ended. */
async function connect(
  terminal: Xterm,
  { pod, container }: { readonly pod: Pod; readonly container: string },
  ended: AbortSignal,
): Promise<string> {
  const query = new URLSearchParams({ container, stdin: "true", stdout: "true", tty: "true" });
  for (const word of shell) query.append("command", word);
  let status: Status | undefined;
  const overdue = new AbortController();
  const cancelTimeout = clock.after(openTimeoutMs, () => overdue.abort());
  await runSocket(`${objectApiPath(wellKnownResources.pods, pod, "exec")}?${query}`, {
    protocol: "v4.channel.k8s.io",
    signal: AbortSignal.any([ended, overdue.signal]),
    onOpen(send) {
      cancelTimeout();
      const sendOn = (id: number, text: string) => send(new TextEncoder().encode(String.fromCharCode(id) + text));
      const sendSize = () => sendOn(channel.resize, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
      terminal.onData((text) => sendOn(channel.stdin, text));
      terminal.onResize(sendSize);
      sendSize();
      terminal.focus();
    },
    onMessage(message) {
      const bytes = new Uint8Array(message as ArrayBuffer);
      if (bytes[0] === channel.stdout) terminal.write(bytes.subarray(1));
      if (bytes[0] === channel.status && bytes.length > 1)
        status = JSON.parse(new TextDecoder().decode(bytes.subarray(1)));
    },
  });
  if (overdue.signal.aborted) return t.nodeSilent(pod.spec.nodeName!);
  if (status === undefined) return t.connectionEnded;
  return status.status === "Success" || status.reason === "NonZeroExitCode"
    ? t.shellEnded
    : `${t.noShell} (${status.message})`;
}

/** Browsers hide the WebSocket handshake response, so check the most likely cause with an access review. */
async function whyRefused({ metadata: { namespace, name } }: Pod): Promise<string> {
  const resourceAttributes = { namespace, name, verb: "create", resource: "pods", subresource: "exec" };
  return (await isAllowed(resourceAttributes)) ? t.execRefused : t.mayNotExec;
}
