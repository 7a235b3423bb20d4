/** The editor is large, so import this file dynamically. */
export { Difference } from "./editor.tsx";
