// Idle connections. All clients of a process share them, so that a client which is dropped leaves none behind.
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import timers from "node:timers/promises";

import type { BankOptions } from "../types.js";
import { CONNECT_OPTIONS } from "./addresses.js";

/** Half of the gateway's idle timeout, so that no request races with it. */
const IDLE_MS = 30_000;
/** An agent keeps connections with different values of these apart. It does not with every other option. */
const SHAREABLE = ["ca", "cert", "key"];

/** Taken now, because a test may replace the timers later. */
export const nextTurn: () => Promise<void> = timers.setImmediate;

const sharedAgents = new Map<string, http.Agent>();
/** By the wall clock, which also runs while the process is frozen. The agent's own timer does not. */
const lastUses = new WeakMap<Socket, { origin: string; timeMs: number }>();

/** The connections to one gateway. */
export class Pool {
  readonly agent: http.Agent;
  readonly #origin: string;

  constructor({ origin, protocol }: URL, tls: BankOptions["tls"]) {
    const isShareable = Object.keys(tls ?? {}).every((name) => SHAREABLE.includes(name));
    const shared = isShareable ? sharedAgents.get(protocol) : undefined;
    const { Agent } = protocol === "https:" ? https : http;
    this.agent = shared ?? new Agent({ ...CONNECT_OPTIONS, keepAlive: true, timeout: IDLE_MS });
    this.#origin = origin;
    if (isShareable) sharedAgents.set(protocol, this.agent);
  }

  markUsed(socket: Socket): void {
    lastUses.set(socket, { origin: this.#origin, timeMs: Date.now() });
  }

  /** A write that fails on a stale connection might have been executed, and its retry could not report a duplicate. */
  async dropStale(): Promise<void> {
    // After a pause, the event loop has yet to see which ones the gateway has closed. It polls between two turns.
    await nextTurn();
    await nextTurn();
    this.#drop((socket, idleMs) => idleMs >= IDLE_MS || !socket.writable || !socket.readable);
  }

  dropAll(): void {
    this.#drop(() => true);
  }

  #drop(isUnwanted: (socket: Socket, idleMs: number) => boolean): void {
    const nowMs = Date.now();
    for (const socket of Object.values(this.agent.freeSockets ?? {}).flatMap((sockets) => sockets ?? [])) {
      const use = lastUses.get(socket);
      if (use?.origin === this.#origin && isUnwanted(socket, Math.abs(nowMs - use.timeMs))) socket.destroy();
    }
  }
}
