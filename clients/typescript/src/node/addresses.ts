// Failover between the addresses of one gateway's name. Node tries them in the order of `lookup`.
import dns from "node:dns";
import type { LookupFunction, Socket } from "node:net";

/** How long each address but the last has to connect. Node's 250 ms are too short for a gateway that is far away. */
const CONNECT_MS = 2_000;
const FAILED_MAX = 32;

/** Of all clients. The latest failure is last. */
let failed: string[] = [];

const lookup: LookupFunction = (host, options, done) => {
  const rank = ({ address }: dns.LookupAddress) => failed.indexOf(address);
  dns.lookup(host, options, (error, found, family) => {
    done(error, Array.isArray(found) ? found.toSorted((one, other) => rank(one) - rank(other)) : found, family);
  });
};

/** For an agent. Among the options of a request, some runtimes reject them. */
export const CONNECT_OPTIONS = { autoSelectFamily: true, autoSelectFamilyAttemptTimeout: CONNECT_MS, lookup };

export function recordConnected(socket: Socket): void {
  demote(attempted(socket).slice(0, -1));
}

/** Also for a socket that had connected: an address can accept connections and then hang. */
export function recordFailed(socket: Socket): void {
  demote(attempted(socket));
}

function demote(addresses: string[]): void {
  failed = [...failed.filter((each) => !addresses.includes(each)), ...addresses].slice(-FAILED_MAX);
}

function attempted(socket: Socket): string[] {
  return (socket.autoSelectFamilyAttemptedAddresses ?? []).map((each) => each.replace(/:\d+$/, ""));
}
