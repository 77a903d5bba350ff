//! The views that a statement expands, and what a new view depends on.

use std::sync::Arc;

use sql_catalog::{ColumnId, Name, View, ViewSource};
use sql_types::{Result, bail};

use super::Binder;
use crate::ViewQuery;

#[derive(Default)]
pub(crate) struct Views {
    /// The views whose queries are being expanded, from the outermost.
    open: Vec<Arc<View>>,
    /// What a view that is being created has used so far.
    created: Option<ViewQuery>,
}

impl Views {
    /// Returns the innermost view whose query is being expanded.
    pub(crate) fn current(&self) -> Option<&View> {
        self.open.last().map(Arc::as_ref)
    }

    /// Starts to record the dependencies of a new view.
    pub(crate) fn begin_creating(&mut self) {
        self.created = Some(ViewQuery::default());
    }

    pub(crate) fn is_creating(&self) -> bool {
        self.created.is_some()
    }

    /// Returns the dependencies of the new view.
    pub(crate) fn into_created(self) -> ViewQuery {
        self.created.unwrap_or_default()
    }

    /// Returns where to record what a new view names. The views that it uses have their own records.
    pub(crate) fn dependencies(&mut self) -> Option<&mut ViewQuery> {
        self.created.as_mut().filter(|_| self.open.is_empty())
    }

    /// Returns the position of a name among the sources of a new view, and adds it if it is not there.
    pub(crate) fn note_source(
        &mut self,
        name: Name,
        source: impl FnOnce(Name) -> ViewSource,
    ) -> Option<usize> {
        let sources = &mut self.dependencies()?.sources;
        sources.iter().position(|source| source.name == name).or_else(|| {
            sources.push(source(name));
            Some(sources.len() - 1)
        })
    }

    /// Notes that a new view uses a column of the source at this position.
    pub(super) fn note_column(&mut self, source: usize, column: ColumnId) {
        if let Some(source) = self.created.as_mut().and_then(|view| view.sources.get_mut(source))
            && let Err(position) = source.used.binary_search(&column)
        {
            source.used.insert(position, column);
        }
    }
}

impl Binder<'_> {
    /// Binds the query of a view, with the names and the privileges of that view.
    pub(crate) fn in_view<T>(
        &mut self,
        view: &Arc<View>,
        bind: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        if self.views.open.iter().any(|open| open.id == view.id) {
            bail!(
                INVALID_OBJECT_DEFINITION,
                "infinite recursion detected in rules for relation \"{}\"",
                view.name
            );
        }
        self.views.open.push(view.clone());
        let result = self.in_isolation(bind);
        self.views.open.pop();
        result
    }
}
