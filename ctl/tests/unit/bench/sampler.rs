use bankctl::internals::bench::args::Skew;
use bankctl::internals::bench::sampler::*;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

const DRAWS: usize = 100_000;

fn transfers(skew: Skew, accounts: u32) -> Vec<(u32, u32)> {
    let (sampler, mut rng) = (Sampler::new(skew, accounts), ChaCha8Rng::seed_from_u64(7));
    (0..DRAWS).map(|_| sampler.two(&mut rng)).collect()
}

fn reads(skew: Skew, accounts: u32) -> Vec<usize> {
    let (sampler, mut rng) = (Sampler::new(skew, accounts), ChaCha8Rng::seed_from_u64(8));
    let mut counts = vec![0; accounts as usize];
    (0..DRAWS).for_each(|_| counts[sampler.one(&mut rng) as usize] += 1);
    counts
}

/// Share of the draws, in thousandths.
fn share(count: usize) -> usize {
    (count * 1_000 + DRAWS / 2) / DRAWS
}

#[test]
fn payer_and_payee_are_distinct_and_in_range() {
    for skew in [Skew::Hot, Skew::Zipf, Skew::Uniform] {
        for accounts in [2, 3, 10, 10_000_000] {
            for (from, to) in transfers(skew, accounts) {
                assert!(from != to && from < accounts && to < accounts, "{skew:?} {accounts}: {from} {to}");
            }
        }
    }
}

#[test]
fn uniform_samples_all_accounts_equally() {
    let mut pays = [0; 10];
    let mut paid = [0; 10];
    for (from, to) in transfers(Skew::Uniform, 10) {
        pays[from as usize] += 1;
        paid[to as usize] += 1;
    }
    for count in pays.into_iter().chain(paid).chain(reads(Skew::Uniform, 10)) {
        assert!((95..=105).contains(&share(count)), "{count}");
    }
}

#[test]
fn hot_account_is_in_half_of_all_requests_and_stays_balanced() {
    let all = transfers(Skew::Hot, 1_000);
    let pays = all.iter().filter(|(from, _)| *from == HOT).count();
    let paid = all.iter().filter(|(_, to)| *to == HOT).count();
    assert!((490..=510).contains(&share(pays + paid)), "{pays} {paid}");
    assert!((240..=260).contains(&share(pays)), "{pays}");
    let counts = reads(Skew::Hot, 11);
    assert!((490..=510).contains(&share(counts[0])), "{counts:?}");
    assert!(counts[1..].iter().all(|count| (45..=55).contains(&share(*count))), "{counts:?}");
}

#[test]
fn zipf_share_is_inversely_proportional_to_rank() {
    let counts = reads(Skew::Zipf, 1_000);
    let sum: f64 = (1..=1_000).map(|rank| 1.0 / f64::from(rank)).sum();
    for (rank, count) in (1_u32..).zip(&counts).take(20) {
        let wanted = DRAWS as f64 / f64::from(rank) / sum;
        let error = (*count as f64 - wanted).abs();
        assert!(error < 5.0 * wanted.sqrt(), "rank {rank}: {count} instead of {wanted:.0}");
    }
    assert!(counts[500..].iter().sum::<usize>() > 0, "the tail is reached");
}
