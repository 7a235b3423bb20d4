import { useLayoutEffect, useRef } from "preact/hooks";
import type { LessonSession } from "../lesson-session.ts";
import { localizedTexts } from "../words.ts";

interface DashboardProps {
  readonly visit: LessonSession;
  /** The frame's HTML. */
  readonly source: string;
  readonly isShown: boolean;
}

/** The frame is loaded when it is first shown, and then stays mounted. */
export function DashboardView({ visit, source, isShown }: DashboardProps) {
  const frame = useRef<HTMLIFrameElement>(null);
  useLayoutEffect(() => {
    const takePort = ({ source: sender, ports: [port] }: MessageEvent) => {
      if (port && sender === frame.current?.contentWindow) visit.serveApi(port);
    };
    addEventListener("message", takePort);
    return () => removeEventListener("message", takePort);
  }, [visit]);
  return isShown || frame.current ? (
    <iframe ref={frame} class="dashboard" title={localizedTexts().dashboard} srcdoc={source} />
  ) : null;
}
