//! Slows down writers while the engine's compactions are behind. The engine could only do that by blocking the
//! store, which has to send heartbeats.

use std::collections::VecDeque;
use std::time::Duration;

use raft::Time;

use crate::command::request::{Call, RequestError};
use crate::replica::Settings;

/// The delay of a write just before writes are refused.
const LONGEST_DELAY: Duration = Duration::from_millis(800);
/// When a refused client may try again, in milliseconds.
const RETRY_MILLIS: u64 = 200;
/// The congestion from which writes are refused.
pub const STOPPED_PERCENT: u32 = 100;
/// The congestion from which the system range may lag. All reads and writes of the node may have to wait for that one.
pub const OVERRUN_PERCENT: u32 = 130;

/// The writes that are being delayed.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// How far the compactions are behind.
    congestion_percent: u32,
    /// In the order of their arrival, each with the end of its delay.
    delayed: VecDeque<(Time, Call)>,
    bytes: usize,
}

impl Throttle {
    pub(crate) fn set_congestion(&mut self, percent: u32) {
        self.congestion_percent = percent;
    }

    /// Returns whether writes have to go through [`Throttle::delay`].
    pub(super) fn is_slowing(&self) -> bool {
        self.congestion_percent > 0 || !self.delayed.is_empty()
    }

    /// Returns whether this node takes no new writes, except for those in a follower of the system range.
    pub(crate) fn is_stopped(&self) -> bool {
        self.congestion_percent >= STOPPED_PERCENT
    }

    /// Returns whether the engine has fallen further behind although writes were stopped.
    pub(crate) fn is_overrun(&self) -> bool {
        self.congestion_percent >= OVERRUN_PERCENT
    }

    /// Delays a write, or refuses it.
    pub(super) fn delay(&mut self, now: Time, call: Call, settings: &Settings) -> Result<(), RequestError> {
        let is_full = self.bytes >= settings.raft.uncommitted_bytes || self.delayed.len() >= settings.waiting;
        if self.is_stopped() || is_full {
            let what = "this node's compactions are behind";
            return Err(RequestError::Busy { what, delay_millis: RETRY_MILLIS });
        }
        self.bytes += call.request.size();
        self.delayed.push_back((now + LONGEST_DELAY * self.congestion_percent.pow(2) / 10_000, call));
        Ok(())
    }

    /// Returns when the next delay ends.
    pub(crate) fn due(&self) -> Option<Time> {
        self.delayed.front().map(|(due, _)| *due)
    }

    /// Returns the next write whose delay is over.
    pub(super) fn pop(&mut self, now: Time) -> Option<Call> {
        let (_, call) = self.delayed.pop_front_if(|(due, _)| *due <= now)?;
        self.bytes -= call.request.size();
        Some(call)
    }
}
