//! Simulated time, and the executor that advances it.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

/// The time since the start of a run. Clones share it.
#[derive(Clone, Default)]
pub struct Clock(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    now: Duration,
    timers: BTreeMap<Duration, Vec<Waker>>,
}

struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}

impl Clock {
    pub fn now(&self) -> Duration {
        self.0.lock().unwrap().now
    }

    pub fn poll_until(&self, time: Duration, context: &Context<'_>) -> Poll<()> {
        let mut state = self.0.lock().unwrap();
        if state.now >= time {
            return Poll::Ready(());
        }
        let wakers = state.timers.entry(time).or_default();
        if !wakers.iter().any(|waker| waker.will_wake(context.waker())) {
            wakers.push(context.waker().clone());
        }
        Poll::Pending
    }

    pub async fn until(&self, time: Duration) {
        poll_fn(|context| self.poll_until(time, context)).await;
    }

    pub async fn sleep(&self, duration: Duration) {
        self.until(self.now() + duration).await;
    }

    /// Runs a future to its end. Time only passes while nothing else can happen.
    pub fn run<T>(&self, future: impl Future<Output = T>) -> T {
        let flag = Arc::new(Flag(false.into()));
        let (mut future, waker) = (pin!(future), Waker::from(flag.clone()));
        loop {
            if let Poll::Ready(result) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
                return result;
            }
            while !flag.0.swap(false, Relaxed) {
                let mut state = self.0.lock().unwrap();
                let (time, wakers) = state.timers.pop_first().expect("all tasks wait for each other");
                state.now = time;
                drop(state);
                wakers.into_iter().for_each(Waker::wake);
            }
        }
    }
}
