//! Samples the accounts of a request from a uniform, Zipf or hot-spot distribution.

use rand::{Rng, RngExt};
use rand_distr::{Distribution, Zipf};

use super::args::Skew;

/// The account that half of all requests touch under `Skew::Hot`.
pub const HOT: u32 = 0;

/// Samples account numbers, starting at 0.
#[derive(Clone, Copy, Debug)]
pub struct Sampler {
    accounts: u32,
    skew: Skew,
    zipf: Zipf<f64>,
}

impl Sampler {
    /// Uses at least 2 accounts, because a transfer needs them.
    pub fn new(skew: Skew, accounts: u32) -> Self {
        let accounts = accounts.max(2);
        let zipf = Zipf::new(f64::from(accounts), 1.0).expect("at least two accounts, and an exponent above zero");
        Self { accounts, skew, zipf }
    }

    pub fn one(&self, rng: &mut impl Rng) -> u32 {
        match self.skew {
            Skew::Uniform => rng.random_range(0..self.accounts),
            Skew::Zipf => self.rank(rng),
            Skew::Hot if rng.random() => HOT,
            Skew::Hot => rng.random_range(1..self.accounts),
        }
    }

    /// A distinct payer and payee.
    pub fn two(&self, rng: &mut impl Rng) -> (u32, u32) {
        match self.skew {
            Skew::Uniform => {
                let from = rng.random_range(0..self.accounts);
                (from, other(rng, 0..self.accounts, from))
            }
            Skew::Zipf => {
                let from = self.rank(rng);
                loop {
                    let to = self.rank(rng);
                    if to != from {
                        return (from, to);
                    }
                }
            }
            Skew::Hot => {
                let cold = rng.random_range(1..self.accounts);
                // The hot account pays and receives equally often, so that its balance does not drift.
                match (rng.random(), rng.random()) {
                    (true, true) => (HOT, cold),
                    (true, false) => (cold, HOT),
                    (false, _) if self.accounts > 2 => (cold, other(rng, 1..self.accounts, cold)),
                    (false, _) => (cold, HOT),
                }
            }
        }
    }

    fn rank(&self, rng: &mut impl Rng) -> u32 {
        // Zipf ranks start at 1.
        (self.zipf.sample(rng) as u32).clamp(1, self.accounts) - 1
    }
}

/// A uniform sample from `range`, excluding `taken`, which must lie in it.
fn other(rng: &mut impl Rng, range: std::ops::Range<u32>, taken: u32) -> u32 {
    let drawn = rng.random_range(range.start..range.end - 1);
    drawn + u32::from(drawn >= taken)
}
