//! Keys files that require only some of their witnesses.

use anyhow::Result;
use raftbank_proofs::{KeyKind, SignerKey};

use super::files::Vectors;
use super::{SampleLedger, WITNESS_TIME_S};

pub(super) fn all(ledger: &SampleLedger, vectors: &mut Vectors) -> Result<()> {
    let second = SignerKey::new("witness.example/w2", KeyKind::Witness, &[10; 32])?;
    let third = SignerKey::new("witness.example/w3", KeyKind::Witness, &[11; 32])?;
    let listed = format!("{}{}\n{}\n", ledger.keys_with_witness()?, second.verifier(), third.verifier());
    let none = ledger.receipt(1, 0, 9);
    let mut one = ledger.receipt(1, 0, 9);
    one.log.checkpoint.sign(&third, WITNESS_TIME_S);
    let mut two = one.clone();
    let mut twice = one.clone();
    let mut all = one.clone();
    two.log.checkpoint.sign(&ledger.witness, WITNESS_TIME_S);
    twice.log.checkpoint.sign(&third, WITNESS_TIME_S + 1);
    all.log.checkpoint.sign(&ledger.witness, WITNESS_TIME_S);
    all.log.checkpoint.sign(&second, WITNESS_TIME_S);
    let mut forged = all.clone();
    let mut minority = all.clone();
    forged.log.checkpoint.signatures[4].signature[7] ^= 1;
    minority.log.checkpoint.signatures.remove(0);

    let [none, one, two, all] = [(0, none), (1, one), (2, two), (3, all)]
        .map(|(count, receipt)| vectors.file(&format!("witnesses-receipt-{count}.txt"), receipt));
    let [twice, forged, minority] = [("twice", twice), ("forged", forged), ("minority", minority)]
        .map(|(name, receipt)| vectors.file(&format!("bad-witnesses-receipt-{name}.txt"), receipt));
    let [need_all, need_none, need_two] = [("all", ""), ("0", "witnesses 0\n"), ("2", "witnesses 2\n")]
        .map(|(name, line)| vectors.file(&format!("witnesses-keys-{name}.txt"), format!("{listed}{line}")));
    let [above, repeated, spelling] =
        [("above", "witnesses 4\n"), ("repeated", "witnesses 3\nwitnesses 1\n"), ("spelling", "witnesses 02\n")]
            .map(|(name, line)| vectors.file(&format!("bad-witnesses-keys-{name}.txt"), format!("{listed}{line}")));
    for (exit, why, receipt, keys) in [
        (0, "two of three witnesses", &two, &need_two),
        (0, "more witnesses than required", &all, &need_two),
        (0, "no witness is required", &none, &need_none),
        (0, "all witnesses, without a threshold", &all, &need_all),
        (6, "without a threshold, all witnesses are required", &two, &need_all),
        (6, "too few witnesses", &one, &need_two),
        (6, "one witness twice", &twice, &need_two),
        (6, "an invalid cosignature beyond the threshold", &forged, &need_two),
        (6, "witnesses do not replace the quorum", &minority, &need_two),
        (6, "a threshold above the number of witnesses", &all, &above),
        (6, "two thresholds", &all, &repeated),
        (6, "a threshold in another spelling", &all, &spelling),
    ] {
        vectors.case(exit, why, &["receipt", receipt, "--keys", keys]);
    }
    Ok(())
}
