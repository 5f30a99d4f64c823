// The keys file, with its changes of voters.
import { Bytes, NODE, U64, base64, decimal, hex, same, sha256, textOf, utf8 } from "./bytes.mjs";
import { checkBlock, isStrong } from "./checkpoint.mjs";
import { checkVersion, need, shown } from "./errors.mjs";
import { headerOf, saltOf } from "./header.mjs";
import { field, hashes, partsOf } from "./text.mjs";
import { stateLeaf, stateRootBy } from "./trees.mjs";

async function keyOf(name, kind, key) {
  need(/^[!-*,-~]{1,128}$/.test(name), `${shown(name)} is not a valid key name`);
  need(isStrong(key), `the key of ${name} is weak`);
  return { name, kind, key, id: (await sha256(utf8(`${name}\n`), [kind], key)).subarray(0, 4) };
}

/** Who may sign: { origin, witnesses, required, voters: [{ since, time, keys }] }. The newest voters come last. */
export async function keysOf(text) {
  const all = [], changes = [], thresholds = [];
  for (const line of partsOf(text, 1, "the keys file")[0]) {
    if (line.startsWith("change ")) {
      changes.push(base64(line.slice(7), "a voter change"));
    } else if (line.startsWith("witnesses ")) {
      thresholds.push(decimal(line.slice(10), U64, "the number of witnesses"));
    } else if (line && !line.startsWith("#")) {
      const [, name, id, data] = /^([^+]*)\+([^+]*)\+(.*)$/.exec(line) ?? [];
      need(name, `${shown(line)} is not a valid line in a keys file`);
      const [kind, ...key] = base64(data, `the key of ${shown(name)}`, 33);
      need(kind === 1 || kind === 4, `the key of ${shown(name)} is neither a node key nor a witness key`);
      all.push(await keyOf(name, kind, Uint8Array.from(key)));
      need(hex(all.at(-1).id) === id, `the key of ${name} does not match its ID`);
    }
  }
  const [nodes, witnesses] = [1, 4].map(kind => all.filter(key => key.kind === kind));
  const distinct = new Set(all.flatMap(({ name, key }) => [name, hex(key)])).size === 2 * all.length;
  need(distinct, "the keys file contains a duplicate name or key");
  need(nodes.length >= 1 && nodes.length <= 7 && witnesses.length <= 16, "the keys file has too few or too many keys");
  need(thresholds.length <= 1, "the keys file has more than one line `witnesses N`");
  const required = Number(thresholds[0] ?? witnesses.length);
  need(required <= witnesses.length, `the keys file requires ${required} witnesses, but lists ${witnesses.length}`);
  const origin = nodes[0].name.replace(/\/[^/]*$/, "");
  const fits = ({ name }) => name.startsWith(`${origin}/`) && NODE.test(name.slice(origin.length + 1));
  const isOne = /^raftbank\/[0-9a-f]{64}$/.test(origin) && nodes.every(fits);
  need(isOne, "the nodes in the keys file do not belong to a single cluster");
  const voters = [{ since: -1n, keys: nodes }];
  for (const change of changes) voters.push(await changeOf(change, origin, voters.at(-1)));
  return { origin, witnesses, required, voters };
}

/** Who votes after a change, which those before it have signed. */
async function changeOf(data, origin, before) {
  checkVersion(textOf(data), "voters");
  const [lines, ...proof] = partsOf(textOf(data), 4, "a voter change");
  need(lines.shift() === "raftbank voters v1", "a voter change has an invalid first line");
  const list = base64(field(lines, "members"), "the members"), header = await headerOf(field(lines, "block"));
  const place = await sha256(utf8("raftbank/value/1\nraftbank/members"));
  const salt = saltOf(lines, header);
  const root = await stateRootBy(hashes(lines), await stateLeaf(place, list, salt), place);
  need(same(root, header.state), "the members in a voter change do not match its block");
  const voters = [{ since: -1n, keys: before.keys }];
  const { signers } = await checkBlock(header, proof, { origin, witnesses: [], required: 0, voters });
  // Here an unknown signer is not ignored: it shows that the keys file lacks an earlier change.
  need(signers.length === proof[2].length, "a voter change is signed by a key that was not a voter before it");

  const from = new Bytes(list, "the list of members"), keys = [];
  from.take(8 + 2);
  const since = from.number(8);
  from.take(32);
  for (let left = from.number(1); left > 0n; left--) {
    from.take(2);
    const [name, key, role] = [from.node(), from.take(32), from.number(1)];
    if (role === 1n) keys.push(await keyOf(`${origin}/${name}`, 1, key));
  }
  from.end();
  need(keys.length && since > 0n && since > before.since, "a voter change is empty or out of order");
  return { since, time: header.time, keys };
}

/** Whether `newer` is `older` with further changes, which `older` thereby proves, and requires no less of witnesses. */
export function continues(newer, older, mayAddWitnesses) {
  const spelled = keys => keys.map(({ name, key }) => `${name} ${hex(key)}`).sort().join();
  const term = ({ since, time, keys }) => `${since} ${time} ${spelled(keys)}`;
  const hasTerms = older.voters.every((each, at) => at < newer.voters.length && term(each) === term(newer.voters[at]));
  const hasWitnesses = spelled(newer.witnesses) === spelled(older.witnesses) && newer.required >= older.required;
  return hasTerms && (hasWitnesses || mayAddWitnesses && older.required === 0);
}
