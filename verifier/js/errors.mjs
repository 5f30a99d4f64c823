// The ways in which a verification fails.

/** The proof is not valid. The message says why. */
export class Invalid extends Error {
  name = "Invalid";
}

/** The proof's lines were wrapped, quoted, cut off or decoded wrongly, or other text surrounds it. */
export class Damaged extends Invalid {
  constructor(reason) {
    super(`damaged in transit, it seems: ${reason}`);
  }
}

/** Too few of the given keys have signed the proof. `lacks` is "ledger", "voters" or "witnesses". */
export class OtherKeys extends Invalid {
  constructor(lacks, reason) {
    super(`not checkable with these keys: ${reason}`);
    this.lacks = lacks;
  }
}

/** There is no verdict: for example, the request is missing or superfluous. */
export class Usage extends Error {
  name = "Usage";
}

/** Nothing was checked: a later version may have added this. */
export class Newer extends Usage {
  name = "Newer";
  constructor(what) {
    super(`written by a newer version of raftbank, or altered: this verifier does not support ${what}`);
  }
}

/** Nothing was checked: the proof looks like one of format 3. */
export class Older extends Newer {
  message = "written in format 3, or altered: check it with bankctl verify-receipt or verify.py";
}

/** A name's position in an append-only list. An unknown one may be new, unless it is one letter off a known one. */
export function positionIn(names, name, what) {
  const isNear = known => known.length === name.length && [...known].filter((c, at) => c !== name[at]).length <= 1;
  if (!names.some(isNear) && /^[a-z_]{1,32}$/.test(name)) throw new Newer(`${what} ${shown(name)}`);
  need(names.includes(name), `unknown ${what} ${shown(name)}`);
  return names.indexOf(name);
}

/** Before anything else is read: a later format may have other parts. */
export function checkVersion(text, kind, known = 1) {
  const [, version] = new RegExp(`^raftbank ${kind} v([2-9]|[1-9][0-9]{1,18})\n`).exec(text) ?? [];
  if (Number(version) > known) throw new Newer(`${kind} format v${version}`);
}

export const need = (holds, why) => {
  if (!holds) throw new Invalid(why);
};
export const shown = text => JSON.stringify(text.length > 80 ? text.slice(0, 80) + "…" : text);
