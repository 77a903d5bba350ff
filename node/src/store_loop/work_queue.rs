//! A queue for threads whose work may or may not block.
//!
//! Waking a thread costs as much as a read from the cache. So only one is woken at a time, and it wakes the next if there
//! is still work when it gets to run. While the cores are busy, a thread thus takes item after item. If it blocks, the
//! next thread is already on its way.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use super::queue::lock;

/// A queue from several threads to several.
pub(super) struct WorkQueue<T> {
    state: Mutex<State<T>>,
    filled: Condvar,
}

struct State<T> {
    items: VecDeque<T>,
    closed: bool,
    sleepers: usize,
    /// Whether a sleeper has been woken but has not run yet.
    is_waking: bool,
}

impl<T> WorkQueue<T> {
    pub(super) fn new() -> Self {
        let state = State { items: VecDeque::new(), closed: false, sleepers: 0, is_waking: false };
        Self { state: Mutex::new(state), filled: Condvar::new() }
    }

    /// Adds an item, or drops it if the queue is closed. The caller must limit their number.
    pub(super) fn push(&self, item: T) {
        let mut state = lock(&self.state);
        if !state.closed {
            state.items.push_back(item);
            self.wake_for_the_rest(state);
        }
    }

    /// Waits for the oldest item. Returns `None` if the queue is closed and empty.
    pub(super) fn pop(&self) -> Option<T> {
        let mut state = lock(&self.state);
        while state.items.is_empty() && !state.closed {
            state.sleepers += 1;
            state = self.filled.wait(state).unwrap_or_else(PoisonError::into_inner);
            state.sleepers -= 1;
            state.is_waking = false;
        }
        let item = state.items.pop_front();
        self.wake_for_the_rest(state);
        item
    }

    /// Refuses all further items.
    pub(super) fn close(&self) {
        lock(&self.state).closed = true;
        self.filled.notify_all();
    }

    fn wake_for_the_rest(&self, mut state: MutexGuard<'_, State<T>>) {
        if !state.items.is_empty() && state.sleepers > 0 && !state.is_waking {
            state.is_waking = true;
            drop(state);
            self.filled.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    use super::*;

    const THREADS: usize = 8;

    #[test]
    fn every_item_is_taken_once() {
        let queue = WorkQueue::new();
        let mut all: Vec<_> = thread::scope(|scope| {
            let takers = [(); THREADS].map(|()| scope.spawn(|| from_fn(|| queue.pop()).collect::<Vec<_>>()));
            (0..10_000).for_each(|item| queue.push(item));
            queue.close();
            takers.into_iter().flat_map(|taker| taker.join().unwrap()).collect()
        });
        all.sort_unstable();
        assert_eq!(all, (0..10_000).collect::<Vec<_>>());
        queue.push(0);
        assert_eq!(queue.pop(), None, "it is closed");
    }

    /// Pushes items for sleeping threads, and returns how many arrive. Each thread takes one, and never comes back.
    fn taken_by_sleepers(queue: &WorkQueue<usize>) -> usize {
        let (took, taken) = mpsc::channel();
        thread::scope(|scope| {
            for _ in 0..THREADS {
                scope.spawn(|| queue.pop().map(|item| took.send(item)));
            }
            while lock(&queue.state).sleepers < THREADS {
                thread::yield_now();
            }
            // All arrive before the first thread gets to run.
            lock(&queue.state).items.extend(1..THREADS);
            queue.push(0);
            let count = from_fn(|| taken.recv_timeout(Duration::from_secs(10)).ok()).take(THREADS).count();
            if count < THREADS {
                queue.close();
            }
            count
        })
    }

    #[test]
    fn no_item_waits_while_a_thread_sleeps() {
        let queue = WorkQueue::new();
        for _ in 0..2 {
            // An item that finds nobody asleep must not use up the next wake-up.
            queue.push(7);
            assert_eq!(queue.pop(), Some(7));
            assert_eq!(taken_by_sleepers(&queue), THREADS);
            assert_eq!(lock(&queue.state).sleepers, 0);
        }
    }
}
