//! Compares the tree and the lookups with models. The tests of the data engine cover the other extensions.

mod btree;
mod point_lookup;
