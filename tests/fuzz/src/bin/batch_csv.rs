//! Payment files: no input crashes the reader, and an accepted file yields the same transfers when rewritten in another
//! dialect. The first byte chooses the flags.
#![no_main]

use libfuzzer_sys::fuzz_target;

const FLAGS: [&str; 8] = [
    "--no-quotes",
    "--decimal-mark=comma",
    "--date-order=mdy",
    "--allow=number-after-amount,rows-in-quotes,repeated-ids",
    "--columns=memo,to,skip,amount,from,currency",
    "--skip-lines=1",
    "--encoding=shift_jis",
    "--delimiter=;",
];

fuzz_target!(|input: &[u8]| {
    let Some((bits, file)) = input.split_first() else { return };
    let flags: Vec<&str> = (0..8).filter(|bit| bits >> bit & 1 == 1).map(|bit| FLAGS[bit]).collect();
    let Some(transfers) = bankctl::transfers(file, &flags) else { return };
    let mut again = "\u{feff}Date;Memo;Id;Amount;To;From\r\n".to_owned();
    for [id, from, to, amount, memo, date] in &transfers {
        again += &format!("{date};\"{}\";{id};{};{to};{from}\r\n", memo.replace('"', "\"\""), amount.replace('.', ","));
    }
    let again: Vec<u8> = again.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(bankctl::transfers(&again, &[FLAGS[1], FLAGS[3]]), Some(transfers));
});
