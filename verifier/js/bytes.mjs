// Integers, names, hashes and base64: "Conventions" in docs/reference/formats.md.
import { Invalid, need, shown } from "./errors.mjs";

export const I63 = 2n ** 63n - 1n, U64 = 2n ** 64n - 1n;
export const NAME = /^[a-zA-Z0-9._:-]{1,64}$/, NODE = /^[a-zA-Z0-9._-]{1,32}$/, CODE = /^[A-Z][A-Z0-9]{1,14}$/;

export const utf8 = text => new TextEncoder().encode(text);
const ascii = bytes => Array.from(bytes, byte => String.fromCharCode(byte)).join("");
export const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, "0")).join("");
export const same = (a, b) => hex(a) === hex(b);
export const sha256 = async (...parts) => new Uint8Array(await crypto.subtle.digest("SHA-256", joined(parts)));

export function joined(parts) {
  const all = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  parts.reduce((at, part) => (all.set(part, at), at + part.length), 0);
  return all;
}

/** A number in so many bytes. */
export const number = (size, value) =>
  Uint8Array.from({ length: size }, (_, at) => Number(BigInt(value) >> BigInt(8 * (size - 1 - at)) & 255n));
/** Bytes, or text, behind its length. */
export function sized(size, data) {
  const bytes = typeof data === "string" ? utf8(data) : data;
  return joined([number(size, bytes.length), bytes]);
}

export function decimal(text, most, what) {
  const fits = /^(0|[1-9][0-9]{0,19})$/.test(text) && BigInt(text) <= most;
  need(fits, `${what} ${shown(text)} is not a valid number`);
  return BigInt(text);
}

/** Takes one field after the other from bytes. */
export class Bytes {
  constructor(left, what) {
    Object.assign(this, { left, what });
  }
  take(size) {
    need(this.left.length >= size, `${this.what} is truncated`);
    const taken = this.left.subarray(0, size);
    this.left = this.left.subarray(size);
    return taken;
  }
  number(size) {
    return this.take(size).reduce((value, byte) => value << 8n | BigInt(byte), 0n);
  }
  node() {
    const name = ascii(this.take(Number(this.number(1))));
    need(NODE.test(name), `${shown(name)} is not a valid node name`);
    return name;
  }
  end() {
    need(!this.left.length, `${this.what} has trailing bytes`);
  }
}

export function base64(text, what, size) {
  let binary;
  try {
    binary = atob(text);
  } catch {
    throw new Invalid(`${what} is not base64`);
  }
  need(btoa(binary) === text, `${what} is not canonical base64`);
  need(size === undefined || binary.length === size, `${what} has ${binary.length} bytes, not ${size}`);
  return Uint8Array.from(binary, char => char.charCodeAt(0));
}

export function textOf(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new Invalid("the input is not valid UTF-8");
  }
}
