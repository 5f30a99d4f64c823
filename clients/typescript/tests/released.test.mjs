// What was written against the newest release must still compile and load, except for the listed breaks.
// interface.mjs records a release.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";
import { test } from "node:test";

import whole, * as imported from "raftbank";

import { describe } from "./interface.mjs";

const RELEASED = new URL("released/", import.meta.url);
// tests/clients/run copies these tests out of the checkout.
const BREAKS = process.env.RAFTBANK_BREAKS ?? new URL("../../../tests/releases/breaks.txt", import.meta.url);

const isField = (form) => !/[: ]/.test(form);
const parent = (field) => field.replace(/\.?[^.]*$/, "");

/** Inputs may become optional and take more, and results may get more fields and codes. */
function breaks(old, now) {
  const hadParent = (field) => parent(field) === "" || old.in.includes(`${parent(field)}: object`);
  const isNewlyRequired = (form) => isField(form) && !form.endsWith("?") && !old.in.includes(form) && hadParent(form);
  const isNewlyMissing = (form) => /: (null|undefined)$/.test(form) && !old.out.includes(form)
    && old.out.some((each) => each.startsWith(form.replace(/\w+$/, "")));
  return [
    ...old.in.filter((form) => !now.in.includes(form) && !now.in.includes(`${form}?`)),
    ...now.in.filter(isNewlyRequired),
    ...old.out.filter((form) => !now.out.includes(form)),
    ...now.out.filter(isNewlyMissing),
  ];
}

test("the interface has only grown", () => {
  const current = describe();
  const files = readdirSync(RELEASED);
  assert.ok(files.length > 0);
  const broken = new Set();
  for (const file of files) {
    for (const [name, old] of Object.entries(JSON.parse(readFileSync(new URL(file, RELEASED), "utf8")))) {
      const changes = current[name] ? breaks(old, current[name]) : ["was removed"];
      for (const change of changes) broken.add(`typescript: ${name} ${change}`);
    }
  }
  const intended = readFileSync(BREAKS, "utf8").split("\n").filter((line) => line.startsWith("typescript: "));
  // The list must have exactly the breaks.
  assert.deepEqual([...broken].sort(), intended.sort());
});

test("import and require give the same classes", () => {
  const required = createRequire(import.meta.url)("raftbank");
  assert.ok(Object.keys(required).includes("Refused"));
  for (const [name, value] of Object.entries(required)) {
    assert.ok(imported[name] === value && whole[name] === value, name);
  }
});
