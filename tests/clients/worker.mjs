// Runs in workerd. It takes its commands from workerd.mjs within one request, because a stream cannot outlive that.
import { Bank } from "raftbank";

import { commands, execute } from "./commands.mjs";

// Applications create their client outside of any request, where a runtime forbids timers and randomness.
new Bank({ url: "http://127.0.0.1", token: "unused" }).close();

export default {
  async test(_controller, { DRIVER }) {
    const next = async (body) => (await fetch(DRIVER, { method: "POST", body })).text();
    let line = await next("");
    while (line) line = await next(await execute(line));
    commands.close();
  },
};
