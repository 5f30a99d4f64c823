// What was written against a released client must still compile and load. interface.mjs records a release.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";

import whole, * as imported from "raftbank";

import { describe } from "./interface.mjs";

const RELEASED = new URL("released/", import.meta.url);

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
  for (const file of files) {
    for (const [name, old] of Object.entries(JSON.parse(readFileSync(new URL(file, RELEASED), "utf8")))) {
      assert.ok(current[name], `${name} of ${file} is gone`);
      assert.deepEqual(breaks(old, current[name]), [], `${name} of ${file}`);
    }
  }
});

test("import and require give the same classes", () => {
  const required = createRequire(import.meta.url)("raftbank");
  assert.ok(Object.keys(required).includes("Refused"));
  for (const [name, value] of Object.entries(required)) {
    assert.ok(imported[name] === value && whole[name] === value, name);
  }
});
