//! SQL sessions: transaction blocks, replay, portals and settings.
