//! A queue whose reader takes all items at once.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Locks a mutex, even if it is poisoned: its value is always changed in one step, so a panic leaves it consistent.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A queue from several threads to one.
pub(crate) struct Queue<T> {
    state: Mutex<State<T>>,
    filled: Condvar,
}

struct State<T> {
    items: Vec<T>,
    closed: bool,
    /// Whether the reader is asleep and has not been woken yet.
    sleeps: bool,
}

impl<T> Queue<T> {
    pub(super) fn new() -> Self {
        let state = State { items: Vec::new(), closed: false, sleeps: false };
        Self { state: Mutex::new(state), filled: Condvar::new() }
    }

    /// Adds an item, and returns how many are waiting. Returns `None` if `most` are already waiting or the queue is
    /// closed.
    pub(crate) fn push(&self, item: T, most: usize) -> Option<usize> {
        let mut state = lock(&self.state);
        if state.closed || state.items.len() >= most {
            return None;
        }
        state.items.push(item);
        let waiting = state.items.len();
        self.wake(state);
        Some(waiting)
    }

    /// Refuses all further items.
    pub(super) fn close(&self) {
        let mut state = lock(&self.state);
        state.closed = true;
        self.wake(state);
    }

    fn wake(&self, mut state: MutexGuard<'_, State<T>>) {
        let wake = std::mem::take(&mut state.sleeps);
        drop(state);
        if wake {
            self.filled.notify_one();
        }
    }

    /// Moves all items into `taken`, which must be empty. If there are none, waits for at most `timeout`, or
    /// indefinitely without it. Returns false if the queue is closed and empty.
    pub(super) fn take(&self, taken: &mut Vec<T>, timeout: Option<Duration>) -> bool {
        let mut state = lock(&self.state);
        let mut waits = true;
        while waits && state.items.is_empty() && !state.closed {
            state.sleeps = true;
            match timeout {
                None => state = self.filled.wait(state).unwrap_or_else(PoisonError::into_inner),
                Some(timeout) => {
                    let woken = self.filled.wait_timeout(state, timeout);
                    let (locked, end) = woken.unwrap_or_else(PoisonError::into_inner);
                    (state, waits) = (locked, !end.timed_out());
                }
            }
            state.sleeps = false;
        }
        std::mem::swap(&mut state.items, taken);
        !state.closed || !taken.is_empty()
    }
}

/// Closes the queue when it is dropped, however its thread ends.
pub(super) struct Owner<T>(pub(super) Arc<Queue<T>>);

impl<T> Drop for Owner<T> {
    fn drop(&mut self) {
        self.0.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_items_arrive_once_and_in_order() {
        let queue = Queue::new();
        let mut all = Vec::new();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                (0..10_000).for_each(|item| assert!(queue.push(item, usize::MAX).is_some()));
                queue.close();
            });
            let mut taken = Vec::new();
            while queue.take(&mut taken, None) {
                all.append(&mut taken);
            }
        });
        assert_eq!(all, (0..10_000).collect::<Vec<_>>());
        assert_eq!(queue.push(0, usize::MAX), None, "it is closed");
    }

    #[test]
    fn the_length_is_limited() {
        let queue = Queue::new();
        assert_eq!(queue.push(1, 2), Some(1));
        assert_eq!(queue.push(2, 2), Some(2));
        assert_eq!(queue.push(3, 2), None);
    }

    #[test]
    fn taking_from_an_empty_queue_times_out() {
        let mut taken = Vec::<u8>::new();
        assert!(Queue::new().take(&mut taken, Some(Duration::from_millis(1))));
        assert!(taken.is_empty());
    }
}
