/** Draws the pending message as an arrow between cluster components. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button } from "#dashboard/browser/index.ts";
import type { Message, Participant } from "#lab/library/public.ts";
import type { SlowMotionSteps } from "../../engine/index.ts";
import { describeClusterMessage } from "../../texts.ts";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";

type Component = Participant["component"];
type Point = readonly [x: number, y: number];

const centers: Readonly<Record<Component, Point>> = {
  controller: [52, 20],
  store: [210, 20],
  proxy: [368, 20],
  user: [52, 85],
  apiserver: [210, 85],
  kubelet: [368, 85],
  scheduler: [52, 150],
  runtime: [368, 150],
};
const half = { width: 48, height: 16 };
const playMs = 1_800;

export function SlowMotionView({
  visit,
  steps: { current, passed },
}: {
  readonly visit: LessonSession;
  readonly steps: SlowMotionSteps;
}) {
  const t = localizedTexts();
  const [isPlaying, setPlaying] = useState(false);
  const step = () => void visit.act({ type: "step" });
  useEffect(() => {
    const timer = isPlaying && current ? setTimeout(step, playMs) : undefined;
    return () => clearTimeout(timer);
  }, [isPlaying, current?.number]);
  const list = useRef<HTMLOListElement>(null);
  useLayoutEffect(() => list.current!.scrollTo(0, list.current!.scrollHeight), [passed]);
  return (
    <div class="slow-motion">
      <Diagram key={current?.number} message={current?.message} />
      <div class="story">
        <p class="caption" role="status" data-step={current?.number} data-verb={current?.message.verb}>
          {current ? describeClusterMessage(current.message, t) : t.noMessage}
        </p>
        <div class="actions">
          <span data-repeatable>
            <Button look="primary" icon="next" onClick={step}>
              {t.step}
            </Button>
          </span>
          <Button icon="resume" isPressed={isPlaying} onClick={() => setPlaying(!isPlaying)}>
            {t.play}
          </Button>
        </div>
        <ol ref={list} aria-label={t.messages} tabIndex={0}>
          {passed.map(({ number, message, isMinor }) => (
            <li key={number} class={isMinor ? "muted" : ""}>
              {describeClusterMessage(message, t)}
            </li>
          ))}
        </ol>
      </div>
    </div>
  );
}

/** Hidden from screen readers, because the caption has the same information. */
function Diagram({ message }: { readonly message: Message | undefined }) {
  const components = Object.keys(centers) as Component[];
  const active = [message?.from.component, message?.to.component];
  return (
    <svg viewBox="0 0 420 170" aria-hidden="true">
      <marker id="tip" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="4" markerHeight="4" orient="auto">
        <path d="M0 0 8 4 0 8z" />
      </marker>
      {components
        .filter((each) => each !== "apiserver")
        .map((each) => (
          <path class="wire" d={lineBetween(each, each === "runtime" ? "kubelet" : "apiserver")} />
        ))}
      {message && (
        <path class="arrow" marker-end="url(#tip)" d={lineBetween(message.from.component, message.to.component)} />
      )}
      {components.map((each) => (
        <g class={active.includes(each) ? "party active" : "party"} transform={`translate(${centers[each].join(" ")})`}>
          <rect x={-half.width} y={-half.height} width={2 * half.width} height={2 * half.height} rx="7" />
          <text y="5">{localizedTexts().parties[each]}</text>
        </g>
      ))}
    </svg>
  );
}

/** The line starts and ends at the edges of the boxes. */
function lineBetween(from: Component, to: Component): string {
  const [x1, y1] = centers[from];
  const [x2, y2] = centers[to];
  const share = Math.min(half.width / Math.abs(x2 - x1), half.height / Math.abs(y2 - y1));
  const dx = (x2 - x1) * share;
  const dy = (y2 - y1) * share;
  return `M${x1 + dx} ${y1 + dy}L${x2 - dx} ${y2 - dy}`;
}
