//! The interface for an external driver, which changes the members in place of the operator.

use store::store::{AdminError, AdminResponse};

use crate::kit::fault::KubeFault;

/// The state shared with the external driver.
#[derive(Debug, Default)]
pub struct Outside {
    /// Answers of stores to administrative requests, by token.
    pub answers: Vec<(u64, Result<AdminResponse, AdminError>)>,
    /// Faults of the schedule that the external driver has to inject.
    pub faults: Vec<(KubeFault, u32)>,
    /// Whether a membership change is running, during which no disk may be destroyed.
    pub is_busy: bool,
    /// What the external driver still has to put right before the run can end.
    pub trouble: Option<String>,
}
