// The request in a receipt: from its JSON object to the bytes that are hashed, as docs/reference/formats.md says.
import { CODE, I63, NAME, NODE, base64, hex, joined, number, same, sized, textOf, utf8 } from "./bytes.mjs";
import { Invalid, Older, need, positionIn, shown } from "./errors.mjs";

const OUTCOMES = ["committed", "insufficient_funds", "unknown_account", "account_exists", "same_account",
  "balance_overflow", "unknown_pending", "already_posted", "already_voided", "pending_expired", "exceeds_pending",
  "unknown_member", "key_in_use", "votes_already", "change_under_way", "last_voter", "too_many_members",
  "nothing_to_sign", "reserved_key", "asset_mismatch", "unknown_asset", "asset_exists", "no_assets", "too_many_assets",
  "account_closed", "not_empty", "unknown_request", "exceeds_original", "same_author", "date_ahead",
  "account_frozen", "period_closed", "period_not_past", "hold_id_taken", "four_eyes_hold", "exceeds_limit",
  "too_many_effects"];
export const DATED = ["transfer", "credit", "debit", "linked", "post", "reverse", "draw"];
const REVERSIBLE = ["transfer", "credit", "debit", "linked", "pending"];
const STEPS_MAX = 128, SOURCES_MAX = 8, NO_STEP = 255, HAS_METADATA = 0x80;

/** An object whose members are taken one after the other. None may be left. */
export class Members {
  constructor(source) {
    need(source !== null && typeof source === "object" && !Array.isArray(source), "expected a JSON object");
    Object.assign(this, { source, left: new Set(Object.keys(source)) });
  }
  has(key) {
    return Object.hasOwn(this.source, key);
  }
  take(key, type = "string") {
    const value = this.has(key) ? this.source[key] : undefined;
    need(typeof value === type, `"${key}" is missing or has the wrong type`);
    this.left.delete(key);
    return value;
  }
  matching(pattern, key) {
    const text = this.take(key);
    need(pattern.test(text), `invalid ${key}: ${shown(text)}`);
    return text;
  }
  name(key) {
    return sized(1, this.matching(NAME, key));
  }
  integer(key, size, most) {
    const value = this.take(key, "number");
    need(Number.isInteger(value) && value >= 0 && value <= most, `invalid ${key}: ${value}`);
    return number(size, value);
  }
  flag(key) {
    return [Number(this.take(key, "boolean"))];
  }
  /** Whether it has a flag that is written only with this value. */
  marked(key, value) {
    need(!this.has(key) || this.take(key, "boolean") === value, `"${key}" must be ${value} or absent`);
    return this.has(key);
  }
  timeout() {
    need(this.source.timeout_ms !== 0, "invalid timeout_ms: 0");
    return this.integer("timeout_ms", 8, 31_622_400_000);
  }
  text(key, most) {
    const text = this.take(key);
    need(text.isWellFormed() && utf8(text).length <= most, `the ${key} is too long or not valid Unicode`);
    return sized(2, text);
  }
  memo() {
    return this.text("memo", 256);
  }
  bytes(key, size, least, most) {
    const bytes = base64(this.take(key), key);
    need(bytes.length >= least && bytes.length <= most, `the ${key} has ${bytes.length} bytes`);
    return sized(size, bytes);
  }
  hash(key) {
    return Uint8Array.from(this.matching(/^[0-9a-f]{64}$/, key).match(/../g), digits => parseInt(digits, 16));
  }
  /** Units of a number with all decimals of its asset, and how many these are. */
  units(key, least) {
    const [, whole, part = ""] = /^(0|[1-9][0-9]{0,18})(?:\.([0-9]{1,18}))?$/.exec(this.take(key)) ?? [];
    need(whole, `the ${key} is not a valid number`);
    const units = BigInt(whole + part);
    need(units >= least && units <= I63, `the ${key} is out of range`);
    return [units, part.length];
  }
  asset(decimals) {
    const code = this.has("asset") ? this.matching(CODE, "asset") : "";
    need(decimals <= 18 && (code || !decimals), "an amount has more decimals than its asset");
    return joined([sized(1, code), [decimals]]);
  }
  amount() {
    const [units, decimals] = this.units("amount", 1n);
    this.counts = this.asset(decimals);
    return joined([this.counts, number(8, units)]);
  }
  /** Ten zero bytes stand for the whole amount. */
  amountOrAll() {
    return this.has("amount") ? this.amount() : new Uint8Array(10);
  }
  day(key) {
    const text = this.matching(/^(19[7-9]|[2-9]\d\d)\d-\d\d-\d\d$/, key), day = new Date(`${text}T00:00:00Z`);
    need(!isNaN(day) && day.toISOString().startsWith(text), `${text} is not a valid date`);
    return number(4, Number(text.replaceAll("-", "")));
  }
  /** A count and the bytes of that many objects. An empty list is left out of the JSON. */
  list(key, size, most, read) {
    if (!this.has(key)) return number(size, 0);
    const items = this.take(key, "object");
    need(Array.isArray(items) && items.length >= 1 && items.length <= most, `"${key}" must have 1 to ${most} items`);
    return joined([number(size, items.length), ...items.flatMap(item => allOf(new Members(item), read))]);
  }
  /** The asset of an account and its overdraft. */
  terms() {
    const asset = this.asset(this.has("asset") ? this.integer("decimals", 1, 18)[0] : 0);
    if (this.source.overdraft === "unlimited") {
      this.left.delete("overdraft");
      return joined([asset, number(8, I63)]);
    }
    const [units, decimals] = this.units("overdraft", 0n);
    need(units < I63 && decimals === asset.at(-1), "the overdraft is not in its asset's canonical form");
    return joined([asset, number(8, units)]);
  }
  end() {
    need(!this.left.size, `unexpected fields: ${shown([...this.left].join(" "))}`);
  }
}

export const transfer = of => [of.name("from"), of.name("to"), of.amount(), of.memo()];
const cash = of => [of.name("account"), of.amount(), of.memo()];
const terms = of => [of.name("account"), of.terms()];
const hold = of => [...transfer(of), of.timeout(), of.flag("four_eyes")];
const stepNumber = of => of.integer("step", 1, STEPS_MAX - 1);
const member = of => sized(1, of.matching(NODE, "member"));
const CHANGES = {
  add: of => [member(of), of.hash("key"), of.flag("votes")],
  promote: of => [of.integer("number", 2, 65_535)],
  remove: of => [member(of)],
  rekey: of => [member(of), of.hash("key")],
  signed: of => [of.text("note", 4_096)],
  refound: of => [of.integer("number", 2, 65_535), of.hash("identity")],
};

/** The sources and the payee of a draw or a hold. */
function sources(of, op, least) {
  const all = of.take("sources", "object"), count = Array.isArray(all) ? all.length : 0;
  need(count >= least && count <= SOURCES_MAX, `a ${op} must have ${least} to ${SOURCES_MAX} sources`);
  const names = all.map(source => new Members({ source }).name("source"));
  need(new Set([...all, of.source.to]).size === count + 1, `a ${op} names an account twice`);
  const emptied = of.has("amount") ? all.slice(0, -1) : all;
  need(!emptied.some(source => /^world(:|$)/.test(source)), `a ${op} would empty a world account`);
  return [[count], ...names, of.name("to")];
}

/** The bytes of each step, its kind first. */
const STEPS = {
  open: of => [[1], ...terms(of)],
  transfer: of => [[of.marked("force", true) ? 64 : 2], ...transfer(of)],
  hold(of) {
    if (!of.has("sources")) return [[7], of.name("id"), ...hold(of)];
    return [[69], of.name("id"), ...sources(of, "hold", 2), of.amount(), of.memo(), of.timeout(), of.flag("four_eyes")];
  },
  post(of) {
    const isPartial = of.marked("final", false);
    return [[isPartial ? 67 : 8], of.name("hold"), isPartial ? of.amount() : of.amountOrAll(), of.memo()];
  },
  void: of => [[9], of.name("hold")],
  reverse(of) {
    const kind = of.marked("force", true) ? 65 : 14, part = of.has("step") ? stepNumber(of) : [NO_STEP];
    return [[kind], of.name("request"), part, of.amountOrAll(), of.memo()];
  },
  draw: of => [[66], ...sources(of, "draw", 1), of.amountOrAll(), of.memo()],
  adjust(of) {
    need(of.has("amount") || of.has("timeout_ms"), "an adjust step has neither an amount nor a timeout");
    return [[68], of.name("hold"), of.amountOrAll(), of.has("timeout_ms") ? of.timeout() : number(8, 0)];
  },
};

function step(of) {
  const op = of.take("op");
  positionIn(Object.keys(STEPS), op, "op");
  return STEPS[op](of);
}

/** The arguments of each verb as bytes. The verbs are numbered from 1, in this order. */
const VERBS = {
  open: terms, transfer, credit: cash, debit: cash,
  put(of) {
    const [key, value] = [of.bytes("key_base64", 2, 1, 256), of.bytes("value_base64", 4, 0, 65_536)];
    let text;
    try {
      text = textOf(key.subarray(2));
    } catch {
      // Then the object has the key in base64 only.
    }
    need(text === undefined ? !of.has("key") : of.take("key") === text, "key and key_base64 do not match");
    return [key, value];
  },
  linked(of) {
    const legs = of.take("transfers", "object");
    need(Array.isArray(legs) && legs.length >= 2 && legs.length <= 128, "a linked transfer must have 2 to 128 legs");
    return [number(2, legs.length), ...legs.flatMap(leg => allOf(new Members(leg), transfer))];
  },
  pending: hold,
  post: of => [of.name("pending"), of.amountOrAll(), of.memo()],
  void: of => [of.name("pending")],
  member(of) {
    const change = of.take("change"), kind = positionIn(Object.keys(CHANGES), change, "change");
    return [[kind + 1], ...CHANGES[change](of)];
  },
  overdraft: terms,
  close: of => [of.name("account")],
  asset: of => [sized(1, of.matching(CODE, "asset")), of.integer("decimals", 1, 18)],
  reverse(of) {
    const original = new Members(of.take("original", "object")), payment = operation(original);
    original.end();
    need(REVERSIBLE.includes(original.source.verb), "this kind of request cannot be refunded");
    const whole = original.source.verb === "linked", amount = whole ? new Uint8Array(8) : of.amount();
    need(whole || same(of.counts, original.counts), "the refund and its payment have different assets");
    return [of.name("reverses"), ...payment, amount.subarray(-8), of.memo()];
  },
  transaction(of) {
    need(of.has("steps"), "a transaction has no steps");
    return [of.list("steps", 1, STEPS_MAX, step)];
  },
  freeze: of => [of.name("account")],
  unfreeze: of => [of.name("account")],
  close_period: of => [of.day("day")],
  reopen_period: of => [of.day("day")],
  attest: of => [of.take("prefix") ? of.name("prefix") : [0]],
  annotate: of => [of.name("account")],
};

/** The sums of one asset in an attestation. They can exceed any amount. */
function total(of) {
  const [positive, negative] = [["positive", ""], ["negative", "-"]].map(([key, minus]) => {
    const [, sign, whole, part = ""] = /^(-?)(0|[1-9][0-9]{0,28})(?:\.([0-9]{1,18}))?$/.exec(of.take(key)) ?? [];
    need(whole, `the ${key} sum is not a valid number`);
    const units = BigInt(whole + part);
    need(units < 1n << 96n && sign === (units ? minus : ""), `the ${key} sum is out of range`);
    return { decimals: part.length, bytes: number(16, BigInt.asUintN(128, sign ? -units : units)) };
  });
  need(positive.decimals === negative.decimals, "the sums of an asset have different decimals");
  need(of.source.accounts !== 0, "a total of no accounts");
  return [of.asset(positive.decimals), of.integer("accounts", 8, 2 ** 32 - 1), positive.bytes, negative.bytes];
}

const isByAsset = items => items.every((item, at) => !at || (items[at - 1].asset ?? "") < (item.asset ?? ""));

/** What follows an attestation's prefix: its height and its totals. */
function attested(of) {
  const totals = of.take("totals", "object");
  need(Array.isArray(totals) && totals.length <= 256, '"totals" must have at most 256 items');
  const rows = totals.flatMap(each => allOf(new Members(each), total));
  need(isByAsset(totals), "the totals are not in order of asset code");
  return [of.integer("as_of", 8, Number.MAX_SAFE_INTEGER), number(2, totals.length), ...rows];
}

/** What follows a transaction's steps: the payments that it refunds, its effects, and its failure. */
function trailer(of) {
  const original = payment => {
    const bytes = [payment.name("id"), ...operation(payment)];
    need([...REVERSIBLE, "post", "transaction"].includes(payment.source.verb), "an original is not a payment");
    return bytes;
  };
  const effect = it => [stepNumber(it), it.integer("part", 1, 255), it.name("from"), it.name("to"), it.amount()];
  const failure = it => [stepNumber(it), it.has("account") ? it.name("account") : [0]];
  return [
    of.list("originals", 1, STEPS_MAX, original),
    of.list("effects", 2, 65_535, effect),
    ...of.has("failure") ? allOf(new Members(of.take("failure", "object")), failure) : [[NO_STEP]],
  ];
}

/** The amounts of a request's limit. Unlike other lists, an empty one is written. */
function limit(of) {
  need(["post", "transaction"].includes(of.source.verb), "this kind of request cannot have a limit");
  const amounts = of.take("limit", "object");
  need(Array.isArray(amounts) && amounts.length <= 255, '"limit" must have at most 255 items');
  const bytes = amounts.map(each => allOf(new Members(each), it => it.amount()));
  need(isByAsset(amounts), "the limit is not in order of asset code");
  return [[amounts.length], ...bytes];
}

/** The keys of an object in the order of their UTF-8 bytes, which is not JavaScript's order of strings. */
export const sortedKeys = object =>
  Object.keys(object).map(key => [hex(utf8(key)), key]).sort(([a], [b]) => a < b ? -1 : 1).map(([, key]) => key);

function metadata(of) {
  const pairs = new Members(of.take("metadata", "object")), keys = sortedKeys(pairs.source);
  need(keys.length >= 1 && keys.length <= 16, "metadata must have 1 to 16 pairs");
  need(!["member", "asset", "put"].includes(of.source.verb), "this kind of request cannot have metadata");
  return [[keys.length], ...keys.flatMap(key => {
    const isValid = /^[^=:\p{Cc}]+$/u.test(key) && key.isWellFormed() && utf8(key).length <= 64;
    need(isValid, `invalid metadata key: ${shown(key)}`);
    return [sized(1, key), pairs.text(key, 512)];
  })];
}

/** Canonical JSON. JSON.stringify would put keys that look like integers first. */
function spelling(value) {
  if (Array.isArray(value)) return `[${value.map(spelling).join(",")}]`;
  if (value === null || typeof value !== "object") return JSON.stringify(value);
  return `{${sortedKeys(value).map(key => `${JSON.stringify(key)}:${spelling(value[key])}`).join(",")}}`;
}

export function allOf(members, read) {
  const bytes = read(members);
  members.end();
  return bytes;
}

/** Verb, value date, metadata and arguments. */
function operation(of) {
  const verb = of.take("verb"), code = positionIn(Object.keys(VERBS), verb, "verb") + 1;
  const date = of.has("date") ? of.day("date") : number(4, 0), body = VERBS[verb](of);
  const verbs = verb === "transaction" ? of.source.steps.map(each => each.op) : [verb];
  need(!of.has("date") || verbs.some(each => DATED.includes(each)), "this request cannot have a value date");
  return of.has("metadata") ? [[code | HAS_METADATA], date, ...metadata(of), ...body] : [[code], date, ...body];
}

/** Reads a JSON object, which has only one spelling. */
export function canonicalObject(text, what) {
  let source, spelled;
  try {
    source = JSON.parse(text);
    spelled = spelling(source);
  } catch {
    throw new Invalid(`${what} is not JSON`);
  }
  need(spelled === text, `${what} is not in canonical form`);
  return new Members(source);
}

/** The entry that a JSON object says, in a block with this header. */
export function requestOf(text, header) {
  const of = canonicalObject(text, "the request"), { source } = of, id = of.name("id");
  // Format 3 has no author field, not even a misspelled one.
  if (!of.has("by") && !Object.keys(source).some(key => key.length === 2 && !["id", "to"].includes(key))) {
    need(!header.isBlinded, "a request of format 3 cannot be in a blinded block");
    throw new Older();
  }
  const by = of.take("by") ? of.name("by") : [0];
  const outcome = positionIn(OUTCOMES, of.take("outcome"), "outcome"), [verb, ...rest] = operation(of);
  if (source.verb === "transaction") rest.push(...trailer(of));
  if (source.verb === "attest") rest.push(...attested(of));
  if (of.has("limit")) rest.push(...limit(of));
  of.end();
  return { source, entry: joined([sized(4, joined([verb, id, by, ...rest])), [outcome]]) };
}
