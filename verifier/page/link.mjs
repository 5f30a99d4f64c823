// Reads the links to receipts, also after mail and chat apps have encoded them again, wrapped them or cut them short.

/** From the `#` on, with the lines that it was wrapped into. */
const LINK = /(?:#|%(?:25)*23)(receipt(?:=|%(?:25)*3D)[^\s<>"]*(?:\n[> ]*[\w%+*.&=-]+(?=[>).,]*$))*)/gim;
/** How often a link may have been encoded again. */
const ENCODINGS_MAX = 3;

/** The fragments of the links in a normalised text. */
export const fragmentsIn = text => [...text.matchAll(LINK)].map(([, fragment]) => fragment.replace(/\n[> ]*/g, ""));

/** The fields in a fragment. `isCut` unless the receipt and any request end with a whole line, as issued. */
export function fieldsOf(fragment) {
  for (let round = 0; round < ENCODINGS_MAX && isEncodedAgain(fragment); round++) {
    fragment = fragment.replace(/%([2-7][0-9a-f])/gi, (_, code) => String.fromCharCode(parseInt(code, 16)));
  }
  const given = new URLSearchParams(fragment.replaceAll("&amp;", "&").replace(/%[0-9a-f]?$/i, ""));
  const [receipt, attestation, request] = ["receipt", "attestation", "request"].map(id => unpunctuated(given.get(id)));
  return { receipt, attestation, request, isCut: [receipt, request].some(text => text && !text.endsWith("\n")) };
}

/** As issued, a link has a bare `=`, and line feeds as `%0A`. */
const isEncodedAgain = text => text.startsWith("receipt%") || /%250A|%2525/i.test(text) && !/%0A/i.test(text);

/** Without the end of the sentence that the link stood in. */
const unpunctuated = text => (text ?? "").replace(/\n[.,;:!?)\]'*_~`]{1,8}$/, "\n");
