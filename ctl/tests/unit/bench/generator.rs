use bankctl::internals::bench::generator::*;
use bankctl::internals::bench::sampler::Sampler;
use raftbank_ledger::{Account, Asset, Operation, Request, RequestId};
use rand::rngs::StdRng;

#[test]
fn patched_template_equals_the_encoded_transfer() {
    // The second run's id and asset look like the digits that are searched for.
    for (run, asset) in [("00000000000000ff", Asset::NONE), ("7654321987654312", Asset::new("X9876543", 2).unwrap())] {
        let template = Template::new(run, asset);
        for (sequence, from, to) in [(0, 0, 1), (999_999_999_999, 9_999_999, 0), (7_654_321, 7_654_321, 9_876_543)] {
            let bytes = template.transfer(WorkItem { sequence, from, to });
            let operation = Operation::Transfer {
                from: Account::parse(&format!("bench:{from:07}")).unwrap(),
                to: Account::parse(&format!("bench:{to:07}")).unwrap(),
                amount: amount(1, asset),
                memo: String::new(),
            };
            let id = RequestId::parse(&format!("bench-{run}-{sequence:012}")).unwrap();
            assert_eq!(Request::decode(&bytes), Request::new(id, operation));
        }
    }
}

#[test]
fn threads_never_use_the_same_id() {
    use rand::SeedableRng;
    let sampler = Sampler::new(bankctl::internals::bench::args::Skew::Uniform, 10);
    let mut ids = std::collections::BTreeSet::new();
    for thread in 0..4 {
        let mut generator = Generator::new(sampler, StdRng::seed_from_u64(1), thread);
        assert!((0..1_000).all(|_| ids.insert(generator.transfer().sequence)));
    }
}
