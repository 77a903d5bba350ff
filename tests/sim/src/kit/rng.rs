//! Random numbers (splitmix64 for seeding, xoshiro256++ for drawing). They are implemented here so that a
//! seed produces the same run on every machine and with every toolchain.

/// A stream of random numbers.
#[derive(Clone, Debug)]
pub struct Rng {
    state: [u64; 4],
}

/// One step of splitmix64, also useful for mixing two numbers.
#[must_use]
pub fn mix(x: u64) -> u64 {
    let mut z = x.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

impl Rng {
    /// Returns stream number `stream` of `seed`. Streams are independent: drawing more numbers from one does
    /// not affect the others.
    #[must_use]
    pub fn new(seed: u64, stream: u64) -> Self {
        let mut x = mix(seed) ^ mix(stream ^ 0x5851_f42d_4c95_7f2d);
        let state = std::array::from_fn(|_| {
            x = mix(x);
            x
        });
        Self { state }
    }

    /// Returns the next number.
    #[expect(clippy::should_implement_trait, reason = "the numbers never end")]
    pub fn next(&mut self) -> u64 {
        let s = &mut self.state;
        let result = s[0].wrapping_add(s[3]).rotate_left(23).wrapping_add(s[0]);
        let t = s[1] << 17;
        s[2] ^= s[0];
        s[3] ^= s[1];
        s[1] ^= s[2];
        s[0] ^= s[3];
        s[2] ^= t;
        s[3] = s[3].rotate_left(45);
        result
    }

    /// Returns a number below `n`, or 0 if `n` is 0.
    pub fn below(&mut self, n: u64) -> u64 {
        ((u128::from(self.next()) * u128::from(n)) >> 64) as u64
    }

    /// Returns a number from `low` to `high`, both inclusive.
    pub fn range(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high.saturating_sub(low) + 1)
    }

    /// Returns an index into a sequence of length `n`.
    pub fn index(&mut self, n: usize) -> usize {
        self.below(n as u64) as usize
    }

    /// Returns true with a probability of `n` in 1000.
    pub fn per_mille(&mut self, n: u64) -> bool {
        self.below(1000) < n
    }

    /// Returns true with a probability of one half.
    pub fn coin(&mut self) -> bool {
        self.next() >> 63 == 1
    }

    /// Returns one of `choices`, which must not be empty.
    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.index(choices.len())]
    }

    /// Shuffles `items`.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for i in (1..items.len()).rev() {
            let j = self.index(i + 1);
            items.swap(i, j);
        }
    }
}

/// One stream of random numbers for each part of the simulation.
#[derive(Debug)]
pub struct Streams {
    pub net: Rng,
    pub disk: Rng,
    pub shell: Rng,
    pub client: Rng,
    pub operator: Rng,
    pub fault: Rng,
    pub identity: Rng,
    pub threads: Rng,
    pub compactions: Rng,
}

impl Streams {
    pub fn new(seed: u64) -> Self {
        let stream = |number| Rng::new(seed, number);
        Self {
            net: stream(1),
            disk: stream(2),
            shell: stream(3),
            client: stream(4),
            operator: stream(5),
            fault: stream(6),
            identity: stream(7),
            threads: stream(17),
            compactions: stream(22),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_repeats_and_streams_differ() {
        let draw = |seed, stream| {
            let mut r = Rng::new(seed, stream);
            (0..8).map(|_| r.next()).collect::<Vec<_>>()
        };
        assert_eq!(draw(1, 1), draw(1, 1));
        assert_ne!(draw(1, 1), draw(1, 2));
        assert_ne!(draw(1, 1), draw(2, 1));
    }

    #[test]
    fn bounds_hold() {
        let mut r = Rng::new(7, 0);
        for _ in 0..10_000 {
            assert!(r.below(3) < 3);
            assert!((5..=9).contains(&r.range(5, 9)));
        }
        assert_eq!(r.below(0), 0);
    }
}
