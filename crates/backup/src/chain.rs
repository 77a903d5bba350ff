//! The backups that give the state at one timestamp, and their files.

use futures_util::{StreamExt, TryStreamExt, stream};
use proto::admin::v1::KeySpan;
use proto::backup::v1::{File, Manifest, Span};
use recovery::Keys;

use crate::storage::{AT_ONCE, Storage};
use crate::{Backup, Error};

/// The versions that are taken from a backup: those above `after` and up to `until`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step<L> {
    pub(crate) backup: L,
    pub(crate) after: u64,
    pub(crate) until: u64,
}

/// The backups that give the state at one timestamp. A catalog gives them as [`Backup`]s, and [`Chain::load`] reads their
/// manifests.
#[derive(Clone, Debug)]
pub struct Chain<L = Manifest> {
    /// The base.
    pub base: L,
    /// The timestamp.
    pub timestamp: u64,
    pub(crate) steps: Vec<Step<L>>,
}

/// The rows that are taken from one file.
#[derive(Clone, Debug)]
pub struct Piece<'a> {
    /// The backup. Only the last one of a chain is sure to have its layout, its policy and its parts.
    pub backup: &'a Manifest,
    /// Its span with the file.
    pub span: &'a Span,
    /// The file.
    pub file: &'a File,
    pub(crate) keys: KeySpan,
    pub(crate) after: u64,
    pub(crate) until: u64,
}

/// Reads the manifests of some steps. Only the last one keeps its layout, its policy and its parts.
pub(crate) async fn load_steps(
    storage: &Storage,
    steps: &[Step<&Backup>],
) -> Result<Vec<Step<Manifest>>, Error> {
    let loaded = stream::iter(steps.iter().enumerate()).map(async |(at, &Step { backup, after, until })| {
        let mut backup = storage.manifest_of(backup).await?;
        if at + 1 < steps.len() {
            (backup.layout, backup.policy, backup.parts) = (None, None, Vec::new());
        }
        Ok(Step { backup, after, until })
    });
    loaded.buffered(AT_ONCE).try_collect().await
}

impl<L> Step<L> {
    pub(crate) fn as_ref(&self) -> Step<&L> {
        Step { backup: &self.backup, after: self.after, until: self.until }
    }
}

impl<'a> Step<&'a Manifest> {
    pub(crate) fn pieces(self, keys: &KeySpan) -> impl Iterator<Item = Piece<'a>> {
        let Self { backup, after, until } = self;
        let spans = backup.spans.iter().filter(|span| span.overlaps(keys));
        let files = spans.flat_map(|span| span.files.iter().map(move |file| (span, file)));
        files.map(move |(span, file)| Piece { backup, span, file, keys: keys.clone(), after, until })
    }
}

impl<L> Chain<L> {
    /// Returns the newest backup, which has the layout and the policy of that time.
    #[must_use]
    pub fn last(&self) -> &L {
        self.steps.last().map_or(&self.base, |step| &step.backup)
    }
}

impl<'a> Chain<&'a Backup> {
    /// Names a file that one of its backups has lost.
    #[must_use]
    pub fn damage(&self) -> Option<&'a str> {
        let backups = self.steps.iter().map(|step| step.backup);
        [self.base].into_iter().chain(backups).find_map(|backup| backup.damage.as_deref())
    }

    /// Reads the manifests, which name the files.
    ///
    /// # Errors
    /// The storage does not answer, or a backup was pruned or replaced after the catalog was read.
    pub async fn load(&self, storage: &Storage) -> Result<Chain, Error> {
        let base = storage.manifest_of(self.base).await?;
        Ok(Chain { base, timestamp: self.timestamp, steps: load_steps(storage, &self.steps).await? })
    }
}

impl Chain {
    /// Returns the chain of a base alone.
    #[must_use]
    pub fn of(base: Manifest) -> Self {
        Self { timestamp: base.timestamp, base, steps: Vec::new() }
    }

    /// Returns the id of a backup that leads back to this state, also after the backups were folded.
    #[must_use]
    pub fn end_id(&self) -> &str {
        self.last().parts.last().map_or(&self.last().layer, |last| &last.layer)
    }

    /// Returns the pieces that have some of these keys. Later ones have later versions of a key.
    #[must_use]
    pub fn pieces(&self, keys: &KeySpan) -> Vec<Piece<'_>> {
        self.all_steps().flat_map(|step| step.pieces(keys)).collect()
    }

    /// Returns the base as a step, and then the changes.
    pub(crate) fn all_steps(&self) -> impl Iterator<Item = Step<&Manifest>> {
        let base = Step { backup: &self.base, after: 0, until: self.base.timestamp };
        [base].into_iter().chain(self.steps.iter().map(Step::as_ref))
    }
}
