//! Callers that wait for a response of the store.

use store::command::request::Token;

/// Generations start over here, which keeps tokens below those of the store itself.
const GENERATIONS: u32 = (Token::FIRST_OWN.0 >> 32) as u32;

/// Callers by token. Tokens are never reused, so a second response to a token finds no caller.
pub(super) struct Pending<T> {
    slots: Vec<Slot<T>>,
    free: Vec<u32>,
}

struct Slot<T> {
    /// How often the slot has been used.
    generation: u32,
    waits: Option<T>,
}

impl<T> Pending<T> {
    pub(super) fn new() -> Self {
        Self { slots: Vec::new(), free: Vec::new() }
    }

    pub(super) fn insert(&mut self, waits: T) -> Token {
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot { generation: 0, waits: None });
            u32::try_from(self.slots.len() - 1).unwrap_or(u32::MAX)
        });
        let slot = &mut self.slots[index as usize];
        slot.generation = (slot.generation + 1) % GENERATIONS;
        slot.waits = Some(waits);
        Token(u64::from(slot.generation) << 32 | u64::from(index))
    }

    pub(super) fn get_mut(&mut self, token: Token) -> Option<&mut T> {
        self.slot(token)?.waits.as_mut()
    }

    pub(super) fn remove(&mut self, token: Token) -> Option<T> {
        let waits = self.slot(token)?.waits.take()?;
        self.free.push(index(token));
        Some(waits)
    }

    fn slot(&mut self, token: Token) -> Option<&mut Slot<T>> {
        self.slots.get_mut(index(token) as usize).filter(|slot| u64::from(slot.generation) == token.0 >> 32)
    }

    /// Removes all callers.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = T> {
        self.free.clear();
        self.slots.drain(..).filter_map(|slot| slot.waits)
    }
}

fn index(token: Token) -> u32 {
    (token.0 & u64::from(u32::MAX)) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_stay_below_those_of_the_store() {
        let slots = vec![Slot { generation: GENERATIONS - 2, waits: None }];
        let mut pending = Pending { slots, free: vec![0] };
        for caller in 0..3 {
            let token = pending.insert(caller);
            assert!(token < Token::FIRST_OWN);
            assert_eq!(pending.remove(token), Some(caller));
        }
    }

    #[test]
    fn a_token_finds_its_caller_once() {
        let mut pending = Pending::new();
        let (first, second) = (pending.insert("first"), pending.insert("second"));
        assert_eq!(pending.remove(first), Some("first"));
        assert_eq!(pending.remove(first), None);
        let third = pending.insert("third");
        assert_ne!(first, third, "the slot is reused, but the token is not");
        assert_eq!(pending.remove(first), None);
        assert_eq!(pending.remove(second), Some("second"));
        assert_eq!(pending.drain().collect::<Vec<_>>(), ["third"]);
    }
}
