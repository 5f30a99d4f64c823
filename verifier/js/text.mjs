// Files as lines and fields: "Canonical text" in docs/reference/formats.md.
import { base64 } from "./bytes.mjs";
import { Invalid, need, shown } from "./errors.mjs";

const FILE_MAX = 4 << 20;
/** The size of a file before it is normalised. */
export const INPUT_MAX = 4 * FILE_MAX;

/** Undoes what e-mail and editors do to a text: a byte order mark, line ends, blanks around lines and text. */
export function normalized(text) {
  need(text.length <= INPUT_MAX, "a file is too long");
  const lines = trimmed(text, "\ufeff", "").split("\n").flatMap(line => trimmed(line, "", "\r").split("\r"));
  return `${trimmed(lines.map(line => trimmed(line, " \t\u00a0")).join("\n"), "\n")}\n`;
}

/** Without these characters at its start and its end. A regular expression would take quadratic time. */
function trimmed(text, atStart, atEnd = atStart) {
  let [start, end] = [0, text.length];
  while (start < end && atStart.includes(text[start])) start++;
  while (start < end && atEnd.includes(text[end - 1])) end--;
  return text.slice(start, end);
}

/** The text of a file in UTF-8, or in UTF-16 with a byte order mark. */
export function textOfFile(bytes) {
  need(bytes.length <= INPUT_MAX, "a file is too long");
  const encoding = { "255,254": "UTF-16LE", "254,255": "UTF-16BE" }[`${bytes[0]},${bytes[1]}`] ?? "UTF-8";
  let text;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Invalid(`the file is not valid ${encoding}; use the original file, or save it as UTF-8`);
  }
  need(text.trim(), "the file is empty");
  return normalized(text);
}

/** The lines of each part of a file. An empty line stands between two parts. */
export function partsOf(text, count, what) {
  need(text.length <= FILE_MAX, `${what} is too long`);
  need(text.endsWith("\n"), `the last line of ${what} does not end with a line feed`);
  const parts = count > 1 ? text.slice(0, -1).split("\n\n") : [text.slice(0, -1)];
  need(parts.length === count, `${what} has ${parts.length} sections separated by blank lines, expected ${count}`);
  return parts.map(part => part.split("\n"));
}

/** Takes the line `label rest` from the front. */
export function field(lines, label) {
  const line = lines.shift() ?? "";
  need(line.startsWith(label + " "), `expected a line starting with "${label}", found ${shown(line)}`);
  return line.slice(label.length + 1);
}

export const optionalField = (lines, label) => lines[0]?.startsWith(`${label} `) ? field(lines, label) : undefined;
export const hashes = lines => lines.map(line => base64(line, "a proof hash", 32));
