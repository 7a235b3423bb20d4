/** What a page needs to show a service. Unlike `index.ts`, it loads neither the loader nor the converter. */
export { containerStateOf } from "./run/container-state.ts";
