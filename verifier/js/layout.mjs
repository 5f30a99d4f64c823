// Tells a proof that was damaged in transit from one that was altered. It only words a failure, and accepts nothing.

const LABELS = "raftbank|request-leaf|account|id|date|index|block|salt|key|balance|overdraft|other";
const FIELD = new RegExp(
  `^((request|movement) .*\\}|(${LABELS}) .*|[^ ]{43}=|[0-9]*|(raftbank|c2sp\\.org)/[^ ]*)$`, "s");
export const SIGNATURE = /^\u2014 [^ ]* [^ ]{92,}$/;

/** Whether a normalised text is laid out as a receipt or balance proof. */
export function hasProofLayout(text) {
  const sections = text.slice(0, -1).split("\n\n").map(section => section.split("\n"));
  return text.startsWith("raftbank ") && sections.length === 4
    && sections.every((lines, at) => lines.every(line => (at === 3 ? SIGNATURE : FIELD).test(line)));
}
