// Lets scenarios.py use the TypeScript client in Node, and adds the commands that play tricks on that runtime.
import dns from "node:dns";
import { existsSync, writeFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";

import { commands, execute } from "./commands.mjs";

const block = (seconds) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, seconds * 1000);
const { now } = Date;
const tcp = process.binding("tcp_wrap").TCP.prototype;
const { connect } = tcp;

Object.assign(commands, {
  resolve(addresses, seconds) {
    dns.lookup = (_name, _options, done) => {
      block(seconds);
      process.nextTick(done, null, addresses.map((address) => ({ address, family: 4 })));
    };
  },
  delay_connecting(far, seconds) {
    tcp.connect = function (request, address, port) {
      if (address !== far) return connect.call(this, request, address, port);
      setTimeout(() => connect.call(this, request, address, port), seconds * 1000);
      return 0;
    };
  },
  skip_time(seconds) {
    Date.now = () => now() + seconds * 1000;
  },
  pay_after_freezing(file, ...payment) {
    writeFileSync(file, "");
    while (existsSync(file)) block(0.01);
    return commands.pay(...payment);
  },
});

for await (const line of createInterface({ input: process.stdin })) console.log(await execute(line));
commands.close();
