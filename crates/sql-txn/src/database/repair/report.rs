//! Tells users what a survey has found.

use sql_catalog::keys;
use sql_types::Result;

use super::Survey;
use crate::database::{Database, number_in};

/// The most storages without an owner that are named.
const NAMED_ORPHANS: usize = 8;

/// Where the stored data is ahead of the counters or of the catalog. Each entry is a clause for a message.
#[derive(Default, Debug)]
pub struct Findings {
    /// What no statement can have caused.
    pub damage: Vec<String>,
    /// The sequences that are behind their rows. Inserting numbers of one's own causes that too.
    pub sequences: Vec<String>,
}

impl Database {
    /// Compares a survey with the counters of its snapshot.
    pub(crate) async fn findings(&self, survey: &Survey) -> Result<Findings> {
        let (catalog, Findings { mut damage, mut sequences }) = (&survey.catalog, Findings::default());
        for (key, highest, what) in
            [(keys::IDS, survey.highest_id, "object ids"), (keys::ROW_IDS, survey.highest_row_id, "row ids")]
        {
            if highest.is_some() && highest > number_in(&self.store().get(key.into(), survey.at).await?)? {
                damage.push(format!("the counter of {what} is behind the ids that are in use"));
            }
        }
        for table in survey.columns.keys() {
            let name = &catalog.table(*table)?.name;
            damage.push(format!("rows of table \"{name}\" have a column that the table has never had"));
        }
        for ty in survey.labels.keys() {
            damage.push(format!("rows have a label that type \"{}\" lacks", catalog.enumeration(*ty)?.name));
        }
        for &(table, storage) in survey.orphans.iter().take(NAMED_ORPHANS) {
            let prefix = keys::storage_prefix(table, storage).into_iter().map(|byte| format!("{byte:02x}"));
            damage.push(format!(
                "the keys with the prefix {} belong to no table or index",
                String::from_iter(prefix)
            ));
        }
        if let Some(more @ 1..) = survey.orphans.len().checked_sub(NAMED_ORPHANS) {
            damage.push(format!("the same holds for {more} more prefixes"));
        }
        for (id, usage) in &survey.sequences {
            let name = &catalog.sequence(*id)?.name;
            let behind =
                |value| format!("sequence \"{name}\" has yet to hand out {value}, which a row already has");
            sequences.extend(usage.furthest.map(behind));
        }
        Ok(Findings { damage, sequences })
    }
}
