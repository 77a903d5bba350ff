//! Programs for the first release may name every field of the types that the library exports.

use kvcluster::*;

macro_rules! has_exactly {
    ($($name:ident { $($field:ident),* })*) => {
        $(
            let $name { $($field),* } = $name::default();
            assert_eq!($name { $($field),* }, $name::default());
        )*
    };
}

#[test]
fn exported_types_have_the_fields_of_the_first_release() {
    has_exactly! {
        ClusterMember { node, voter, client_address }
        ConditionFailure { index, current }
        ConditionalPutResponse { failure, timestamp }
        DeleteRangeResponse { deleted, timestamp }
        DeleteResponse { deleted, timestamp }
        GetClusterResponse { cluster_id, node, leader, term, members, applied_timestamp }
        GetResponse { value, timestamp }
        PutResponse { timestamp }
        Row { key, value, version }
        ScanResponse { rows, resume, timestamp }
        VersionedValue { value, version }
        WriteResponse { failure, timestamp, deleted }
    }
}
