//! Surveys the disk of a store that runs, on the thread of the caller.

use std::sync::{Arc, Mutex, PoisonError};

use proto::admin::v1::SurveyResponse;
use storage::engine::Engine;
use storage::log_store::LogReader;

type Survey = Box<dyn Fn() -> Result<SurveyResponse, recovery_disk::Error> + Send>;

/// Makes one survey at a time; cheap to clone. The default has no disk.
#[derive(Clone, Default)]
pub(crate) struct Surveyor(Arc<Mutex<Option<Survey>>>);

impl Surveyor {
    pub(super) fn new(log: impl LogReader + Send + 'static, engine: impl Engine + Send + 'static) -> Self {
        Self(Arc::new(Mutex::new(Some(Box::new(move || recovery_disk::survey(&log, &engine))))))
    }

    /// Returns `None` if the store has stopped.
    pub(crate) fn survey(&self) -> Option<Result<SurveyResponse, recovery_disk::Error>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(|survey| survey())
    }

    /// Waits for a survey in progress, and lets go of the databases.
    pub(super) fn close(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}
