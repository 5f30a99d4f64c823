// The JavaScript verifier as a library; verify.d.mts documents it.
//
// These modules implement docs/reference/formats.md and share no code with the servers. They need only Web Crypto's
// SHA-256 and Ed25519. After changing one, run `node verifier/page/build.mjs`.
import { hex } from "./bytes.mjs";
import { Invalid, Newer, Usage } from "./errors.mjs";
import { keysOf } from "./keys.mjs";
import { checkProof } from "./proof.mjs";
import { noticeOf, summaryOf } from "./summary.mjs";
import { normalized, textOfFile } from "./text.mjs";

export { Invalid, Newer, Usage };

export async function verify(proof, keys, request) {
  const apart = request === undefined || request === null ? undefined : contents(request);
  const proven = await checkProof(contents(proof), await keysOf(contents(keys)), apart);
  const { kind, account, state, header, checkpoint } = proven;
  const notice = noticeOf(proven);
  const left = checkpoint.signers.filter(signer => signer.left !== undefined);
  return {
    schema: 1,
    ok: true,
    kind,
    summary: summaryOf(proven),
    ...account && { account },
    ...kind === "receipt" ? { index: Number(proven.index), request: proven.request, movements: proven.movements }
      : { balance: state?.amount ?? null, ...state?.asset && { asset: state.asset } },
    height: Number(header.height),
    time_ms: Number(header.time),
    origin: checkpoint.origin,
    size: Number(checkpoint.size),
    root: hex(checkpoint.root),
    signers: checkpoint.signers.map(({ name }) => name),
    ...notice && { notice, signers_left: left.map(({ name }) => name) },
  };
}

function contents(file) {
  if (typeof file === "string") return normalized(file);
  if (ArrayBuffer.isView(file)) return textOfFile(new Uint8Array(file.buffer, file.byteOffset, file.byteLength));
  throw new TypeError(`expected a file's contents as a string or Uint8Array, not ${typeof file}`);
}
