// Finds the proof in what a customer pastes: a link, an e-mail, or a saved response of the API.
import { SIGNATURE } from "../js/layout.mjs";
import { normalized } from "../js/text.mjs";
import { fieldsOf, fragmentsIn } from "./link.mjs";

/** A quoted one counts too, so that the verdict on one receipt is not taken for that on another. */
const FIRST_LINE = /^[> ]*raftbank (?:receipt|balance) v[0-9]+$/;
const JSON_FIELD = /"(?:receipt|proof)"\s*:\s*("raftbank (?:receipt|balance) v[^"\\]*(?:\\.[^"\\]*)*")/g;

/**
 * The proofs in a normalised text. Each has its `text`, and `hasSurroundings` if that is not all of the given text. One
 * from a response or a link also has its `request`, if it needs it. One from a link has `link`: "whole" or "cut".
 */
export function proofsIn(text) {
  const written = writtenProofsIn(text);
  // A link beside a proof may be part of its memo.
  if (written.length) return written;
  // A mail may have the same link as its text and as its target.
  const linked = new Map(fragmentsIn(text).flatMap(linkedProofs).map(proof => [proof.text, proof]));
  return [...linked.values()].map(proof => ({ ...proof, hasSurroundings: proof.hasSurroundings || /\s./s.test(text) }));
}

function linkedProofs(fragment) {
  const { receipt, request, isCut } = fieldsOf(fragment);
  const text = normalized(receipt);
  const found = writtenProofsIn(text);
  if (!found.length) return [{ text, link: "cut" }];
  return found.map(proof =>
    ({ ...proof, ...request && { request: normalized(request.split("\n")[0]) }, link: isCut ? "cut" : "whole" }));
}

function writtenProofsIn(text) {
  const lines = text.slice(0, -1).split("\n");
  const starts = [...lines.keys()].filter(at => FIRST_LINE.test(lines[at]));
  const inJson = [...text.matchAll(JSON_FIELD)].map(([, quoted]) => quoted);
  const found = starts.slice(0, 2).map(start => proofFrom(lines.slice(start)));
  // The metadata of a receipt's request may have such a field.
  const outside = inJson.filter(quoted => !found.some(proof => proof.includes(quoted))).slice(0, 2);
  return [
    ...found.map(proof => ({ text: proof, hasSurroundings: proof !== text })),
    ...outside.map(quoted => ({ text: parsed(quoted) ?? quoted, hasSurroundings: true, request: requestIn(text) })),
  ];
}

/** Up to the last signature, which follows the third empty line. */
function proofFrom(lines) {
  let end = 0;
  for (let empty = 0; empty < 3 && end < lines.length; end++) if (!lines[end]) empty++;
  while (SIGNATURE.test(lines[end]) || lines[end]?.startsWith("\u2014 raftbank/")) end++;
  return `${lines.slice(0, end).join("\n")}\n`;
}

function parsed(json) {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

function requestIn(text) {
  const response = parsed(text.slice(text.indexOf("{"), text.lastIndexOf("}") + 1));
  return response?.request_apart ? `${sortedJson(response.request)}\n` : undefined;
}

/** `JSON.stringify` would put the keys that look like integers first. */
function sortedJson(value) {
  if (Array.isArray(value)) return `[${value.map(sortedJson).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  return `{${Object.keys(value).sort().map(key => `${JSON.stringify(key)}:${sortedJson(value[key])}`).join(",")}}`;
}
