//! What all storage on a real file system has in common.
//!
//! Every failure is permanent: after a failed write, flush or sync, a handle refuses all further changes with the
//! same error, because nobody knows what is on the disk.

mod failure;
mod folders;
mod mark;
mod replaced_file;

pub(crate) use failure::{Cause, Failed};
pub use folders::{create_folder, delete, free_bytes, is_mount_point, sync_folder};
pub(crate) use mark::Mark;
pub use replaced_file::replace;
