//! The invocations and deadlines of the operations that have not been placed yet, as a linked list ordered by
//! time.

use super::resolve::Problem;

/// An event in the timeline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Event {
    /// The operation may be placed from here on.
    Call(usize),
    /// The operation must have been placed before this point.
    Deadline(usize),
    /// The end of the list.
    End,
}

/// The sentinel before the first event and after the last.
const END: usize = 0;

/// The timeline. Positions stay valid when operations are removed and put back.
#[derive(Debug)]
pub(super) struct Timeline {
    events: Vec<Event>,
    next: Vec<usize>,
    previous: Vec<usize>,
    /// For each operation: the position of its call, and that of its deadline if it has one.
    places: Vec<(usize, Option<usize>)>,
}

impl Timeline {
    /// Builds the timeline of all operations of `problem`. At the same instant, calls come before deadlines,
    /// because such operations overlap.
    pub fn new(problem: &Problem) -> Self {
        let mut timed = Vec::with_capacity(2 * problem.ops.len());
        for (at, op) in problem.ops.iter().enumerate() {
            timed.push((op.invoked, false, at));
            timed.extend(op.deadline.map(|deadline| (deadline, true, at)));
        }
        timed.sort_unstable();
        let mut places = vec![(END, None); problem.ops.len()];
        let mut events = vec![Event::End];
        for (_, is_deadline, op) in timed {
            if is_deadline {
                places[op].1 = Some(events.len());
                events.push(Event::Deadline(op));
            } else {
                places[op].0 = events.len();
                events.push(Event::Call(op));
            }
        }
        let count = events.len();
        let next = (0..count).map(|at| (at + 1) % count).collect();
        let previous = (0..count).map(|at| (at + count - 1) % count).collect();
        Self { events, next, previous, places }
    }

    /// Returns the first position.
    pub fn first(&self) -> usize {
        self.next[END]
    }

    /// Returns the position after `at`, even if `at` was the last one to be removed.
    pub fn after(&self, at: usize) -> usize {
        self.next[at]
    }

    /// Returns the event at a position.
    pub fn event(&self, at: usize) -> Event {
        self.events[at]
    }

    /// Removes an operation.
    pub fn lift(&mut self, op: usize) {
        let (call, deadline) = self.places[op];
        // Remove the call last, so that its successor is right even if that was the deadline.
        for at in deadline.into_iter().chain([call]) {
            let (next, previous) = (self.next[at], self.previous[at]);
            self.next[previous] = next;
            self.previous[next] = previous;
        }
    }

    /// Puts an operation back. Operations must be put back in the reverse order of their removal.
    pub fn put_back(&mut self, op: usize) {
        let (call, deadline) = self.places[op];
        for at in [call].into_iter().chain(deadline) {
            let (next, previous) = (self.next[at], self.previous[at]);
            self.next[previous] = at;
            self.previous[next] = at;
        }
    }
}
