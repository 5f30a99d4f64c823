// The build replaces this module in dist/fetch, where it exports the runtime of fetch-runtime.ts.
export { runtime } from "./node/runtime.js";
