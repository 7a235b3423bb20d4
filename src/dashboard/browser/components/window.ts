/** List virtualization: only rows near the viewport are rendered. All rows have the same height. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";

/** The window moves in steps of this many rows, so most scroll events cause no render. */
const step = 4;

export function useVirtualScroll(count: number, rowHeight: number) {
  const scroller = useRef<HTMLDivElement>(null);
  const [top, setTop] = useState(0);
  const [height, setHeight] = useState(() => Math.ceil(innerHeight / rowHeight));
  useLayoutEffect(() => {
    const element = scroller.current!;
    const onScroll = () => setTop(Math.floor(element.scrollTop / rowHeight / step) * step);
    const onResize = () => setHeight(Math.ceil(innerHeight / rowHeight));
    element.addEventListener("scroll", onScroll, { passive: true });
    addEventListener("resize", onResize);
    return () => removeEventListener("resize", onResize);
  }, [rowHeight]);
  const first = Math.max(0, Math.min(top, count - height) - 2 * step);
  return { scroller, first, end: Math.min(count, first + height + 4 * step) };
}
