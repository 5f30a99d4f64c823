// Checks arguments at run time, and turns them into requests.
//
// The API reads a missing amount as "everything", and JSON.stringify drops `undefined` and writes `NaN` as null. So no
// object of the caller is sent as it is: each field is checked and copied, and an unknown one is an error.
import { WrongUsage } from "./errors.js";
import { BODIES, STEPS } from "./generated/fields.js";
import type { Steps } from "./types.js";

/** Field names, and whether each is required. */
export type Fields = Readonly<Record<string, boolean>>;
export type Values = Record<string, unknown>;

export const CALL_FIELDS: Fields = { signal: false, timeout_ms: false, headers: false };

const REFUND_FIELDS = { ...without(STEPS.reverse, "request"), payment: true };
export const STEP_FIELDS: Record<keyof Steps, Fields> = {
  transfer: STEPS.transfer,
  draw: { ...STEPS.draw, amount: true },
  sweep: without(STEPS.draw, "amount"),
  hold: STEPS.hold,
  adjust: STEPS.adjust,
  capture: { ...STEPS.post, amount: true },
  captureAll: without(STEPS.post, "amount", "final"),
  post: { ...STEPS.post, amount: true },
  postAll: without(STEPS.post, "amount", "final"),
  void: STEPS.void,
  refund: { ...REFUND_FIELDS, amount: true },
  refundAll: without(REFUND_FIELDS, "amount"),
  open: STEPS.open,
};

const API_OPS: Record<string, string> = {
  capture: "post", captureAll: "post", postAll: "post", refund: "reverse", refundAll: "reverse",
};
const RESERVED_HEADERS = new RegExp("^(accept|accept-encoding|authorization|connection|content-.*|event-stream-version"
  + "|expect|host|idempotency-key|last-event-id|raftbank-cluster|transfer-encoding|upgrade)$", "i");
/** Leaving one of these out changes what is paid, or how often, so `undefined` does not count as left out. */
const NEVER_UNDEFINED = ["amount", "step", "id", "final"];
/** Leaving one of these out of a read selects everything, so an empty one does not count as left out. */
const FILTERS = ["account", "amount", "by", "max_balance", "metadata", "min_balance", "prefix", "q"];
const TLS_FIELDS = ["ca", "cert", "key"];
/** Node fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Copies the fields of a write or of one of its parts. */
export function writeValues(input: unknown, fields: Fields): Values {
  return values(input, fields, NEVER_UNDEFINED);
}

/** Copies the options of a read. */
export function readValues(options: unknown, fields: Fields): Values {
  const input = options === undefined ? {} : options;
  for (const name of FILTERS) {
    if (isObject(input) && name in input && Object.hasOwn(fields, name) && isEmpty(input[name])) {
      throw new TypeError(`${name} is empty. Pass a value, or omit ${name} to include everything. Nothing was sent`);
    }
  }
  const query = values(input, { ...fields, ...CALL_FIELDS });
  for (const [name, value] of Object.entries(query)) {
    if (isString(value) && isEmpty(value)) throw invalid(name, "a non-empty string", value);
  }
  return query;
}

/** Copies the options of a read whose `at`, `from` and `to` take a day, a time or a height. */
export function reportValues(options: unknown, fields: Fields): Values {
  const query = readValues(options, fields);
  for (const name of ["at", "from", "to"]) {
    const when = query[name];
    if (typeof when === "number") query[name] = `block:${when}`;
    if (isDate(when) && looksLikeDay(when)) {
      throw new TypeError(`${name} is a Date at midnight, which is an instant and not a day. Pass a day as a string `
        + 'such as "2026-11-30", or the instant as its toISOString(). Nothing was sent');
    }
  }
  return query;
}

/** Copies the fields that `input` has. Throws if one is missing, unknown or of the wrong type. */
export function values(input: unknown, fields: Fields, neverUndefined: readonly string[] = []): Values {
  if (!isObject(input)) throw invalid("the argument", `an object with ${Object.keys(fields).join(", ")}`, input);
  for (const name of [...Object.keys(input), ...neverUndefined.filter((each) => each in input)]) {
    if (!Object.hasOwn(fields, name)) {
      throw new TypeError(`unknown field ${shown(name)}; expected ${Object.keys(fields).join(", ")}. Nothing was sent`);
    }
  }
  const copy: Values = {};
  for (const [name, isRequired] of Object.entries(fields)) {
    const value = input[name];
    if (value === undefined && !isRequired && !(neverUndefined.includes(name) && name in input)) continue;
    copy[name] = checked(name, value, isRequired || neverUndefined.includes(name));
  }
  return copy;
}

/** A step as the API takes it. */
export function apiStep(step: unknown): Values {
  const op = isObject(step) ? step.op : undefined;
  if (typeof op !== "string" || !Object.hasOwn(STEP_FIELDS, op)) {
    throw invalid("the op of a step", `one of ${Object.keys(STEP_FIELDS).join(", ")}`, op);
  }
  const { payment, ...rest } = writeValues(step, { op: true, ...STEP_FIELDS[op as keyof Steps] });
  return { ...rest, op: API_OPS[op] ?? op, request: payment };
}

export function list(name: string, value: unknown): unknown[] {
  if (!Array.isArray(value)) throw invalid(name, "an array", value);
  return Array.from(value);
}

/** A name or id as part of a path. */
export function segment(name: string, value: unknown): string {
  if (typeof value !== "string" || value === "") throw invalid(name, "a non-empty string", value);
  return encodeURIComponent(value);
}

/** A route below /v1 with its query. An array repeats its parameter. */
export function target(path: string, query: Values): string {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    for (const each of [value ?? []].flat()) {
      parameters.append(name, isDate(each) ? each.toISOString() : String(each));
    }
  }
  const text = parameters.toString();
  return `/v1/${path}${text && "?"}${text}`;
}

export function without(fields: Fields, ...names: string[]): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name)));
}

/** False for an array, a Map or a forgotten `await`. Unlike `instanceof`, it also works in Jest's sandbox. */
export function isObject(value: unknown): value is Values {
  return Object.prototype.toString.call(value) === "[object Object]";
}

export function invalid(name: string, expected: string, value: unknown): TypeError {
  return new TypeError(`${name} must be ${expected}, but is ${shown(value)}. Nothing was sent`);
}

function checked(name: string, value: unknown, isRequired: boolean): unknown {
  const expect = (isValid: boolean, expected: string) => {
    if (!isValid) throw invalid(name, expected, value);
    return value;
  };
  switch (name) {
    case "amount":
      return amount(value);
    case "id":
      return id(value);
    case "steps":
      return list(name, value).map(apiStep);
    case "transfers":
      return list(name, value).map((leg) => writeValues(leg, BODIES.LinkedLeg));
    case "metadata":
      if (value === null && !isRequired) return undefined;
      return expect(isObject(value) && Object.values(value).every(isString), "an object of strings");
    case "step":
    case "expires_in_s":
      return expect(Number.isSafeInteger(value), "an integer");
    case "timeout_ms":
    case "silence_ms":
      expect(typeof value === "number" && value > 0, "a positive number");
      return Math.min(value as number, TIMER_MS_MAX);
    case "signal":
      return expect(typeof (value as AbortSignal | null)?.aborted === "boolean", "an AbortSignal");
    case "headers":
      expect(isObject(value), "a plain object of strings");
      return Object.fromEntries(Object.entries(value as Values).filter(([, each]) => each !== undefined).map(header));
    case "tls":
      return expect(isObject(value) && Object.keys(value).every((key) => TLS_FIELDS.includes(key)),
        "an object with only ca, cert and key");
    // The string "false" is truthy.
    case "dry_run":
    case "final":
    case "follow":
    case "force":
    case "four_eyes":
    case "insecure_plaintext":
    case "witnessed":
      return expect(typeof value === "boolean", "true or false");
    case "token":
      // The value must not appear in the message.
      if (!isString(value)) throw new TypeError(`token must be a string, but is of type ${typeof value}`);
      return value;
    default:
      if (value === null && !isRequired) return undefined;
      if (Array.isArray(value)) return expect(list(name, value).every(isString), "an array of strings");
      return expect(isString(value) || Number.isFinite(value) || isDate(value), "a string or a finite number");
  }
}

function amount(value: unknown): string {
  if (value === undefined || value === null) {
    throw new TypeError(`amount is ${value}: pass a string such as "12.50". Only sweep, captureAll and refundAll move `
      + "everything. Nothing was sent");
  }
  if (!isString(value)) throw invalid("amount", 'a string such as "12.50"', value);
  // What a template makes of `undefined` or `NaN`. The gateway judges the rest.
  if (!/\d/.test(value)) throw new WrongUsage(`${shown(value)} is not an amount such as "12.50"`, "bad_amount");
  return value;
}

/** HTTP strips blanks and the gateway strips quotes: it would pay under another id than the caller keeps. */
function id(value: unknown): string {
  if (!isString(value)) throw invalid("id", "a string", value);
  if (/^[A-Za-z0-9._:-]{1,64}$/.test(value)) return value;
  const message = `invalid id ${shown(value)}: use 1 to 64 characters from a-z A-Z 0-9 . _ : -`;
  throw new WrongUsage(message, "bad_id", { id: value });
}

/** An error shows no value, because a value may be a secret. */
function header([name, value]: [string, unknown]): [string, string] {
  const fail = (why: string) => new TypeError(`the header ${shown(name)} ${why}. Nothing was sent`);
  if (!/^[\w.-]+$/.test(name)) throw fail("has an invalid name");
  if (!isString(value) || !/^[ -~]*$/.test(value)) throw fail("must be a string of printable ASCII");
  if (RESERVED_HEADERS.test(name)) throw fail("is reserved for the client");
  return [name.toLowerCase(), value];
}

/** Metadata is also empty if one of its values is. */
function isEmpty(value: unknown): boolean {
  if (isString(value)) return value.trim() === "";
  if (!isObject(value) && !Array.isArray(value)) return value === undefined || value === null;
  const items = Object.values(value);
  return items.length === 0 || items.some((item) => isString(item) && isEmpty(item));
}

/** `new Date("2026-11-30")` is midnight in UTC, and `new Date(2026, 10, 30)` is local. `new Date(0)` names no day. */
function looksLikeDay(date: Date): boolean {
  const ms = date.getTime();
  return ms !== 0 && (ms === new Date(ms).setUTCHours(0, 0, 0, 0) || ms === new Date(ms).setHours(0, 0, 0, 0));
}

function isString(value: unknown): value is string {
  return typeof value === "string";
}

function isDate(value: unknown): value is Date {
  return Object.prototype.toString.call(value) === "[object Date]" && Number.isFinite(Number(value));
}

/** An object is shown only by its kind, because it may hold a token. */
function shown(value: unknown): string {
  if (isString(value)) return JSON.stringify(value.slice(0, 80));
  if (typeof value === "bigint") return `${value}n`;
  if (Object(value) !== value) return String(value);
  return `a value of type ${Object.prototype.toString.call(value).slice("[object ".length, -1)}`;
}
