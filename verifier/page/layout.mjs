// The elements that show a verdict.
import { visible } from "../js/facts.mjs";
import { standsOut } from "./verdict.mjs";

export const element = (tag, text, properties) =>
  Object.assign(document.createElement(tag), { textContent: visible(text) }, properties);

const paragraph = (text, className = "") => text && element("p", text, { className });

function group(tag, children, className = "") {
  const parent = element(tag, "", { className });
  parent.append(...children.filter(Boolean));
  return parent;
}

const factList = rows => group("dl", rows.flatMap(([label, text]) =>
  [element("dt", label), element("dd", text, standsOut(label, text) ? { className: "notice" } : {})]));

const itemRow = ({ accounts, memo, amount, kind }) => group("li", [
  group("div", [paragraph(accounts), paragraph(memo, "faint")]),
  group("div", [paragraph(amount), paragraph(kind, "faint")], "amount"),
]);

/** Every warning precedes the movements, so that a long list cannot push a warning off the screen. */
export function layoutOf({ warning, total, title, notes, keysNote, receipt, tables = [] }, buttons) {
  const alert = warning && element("p", warning, { className: "notice", role: "alert" });
  const heading = element("h2", title, { id: "title", className: total ? "total" : "" });
  if (total) heading.prepend(element("strong", total), " ");
  const body = receipt ? [
    group("div", [paragraph(receipt.status, "status"), paragraph(keysNote, "faint")]),
    ...notes.map(note => paragraph(note, "notice")),
    ...buttons,
    group("div", [
      heading,
      paragraph(receipt.recorded, "faint"),
      paragraph(receipt.dateWarning, "notice"),
      group("ul", receipt.items.map(itemRow)),
      paragraph(receipt.smallPrint, "faint"),
    ], "receipt"),
    group("details", [element("summary", "Details of the proof"), factList(tables[0].rows)]),
  ] : [
    heading,
    ...[...notes, keysNote].map(note => paragraph(note)),
    ...buttons,
    ...tables.flatMap(table => [element("h3", table.heading), factList(table.rows)]),
  ];
  return [alert, ...body].filter(Boolean);
}
