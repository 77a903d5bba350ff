//! Short names for the types in signatures.

use sql_types::Type;

use crate::Slot;

pub(super) const BOOL: Slot = Slot::Is(Type::BOOL);
pub(super) const INT4: Slot = Slot::Is(Type::INT4);
pub(super) const INT2: Slot = Slot::Is(Type::INT2);
pub(super) const INT8: Slot = Slot::Is(Type::INT8);
pub(super) const FLOAT8: Slot = Slot::Is(Type::FLOAT8);
pub(super) const NUMERIC: Slot = Slot::Is(Type::NUMERIC);
pub(super) const TEXT: Slot = Slot::Is(Type::TEXT);
pub(super) const BPCHAR: Slot = Slot::Is(Type::BPCHAR);
pub(super) const NAME: Slot = Slot::Is(Type::NAME);
pub(super) const BYTEA: Slot = Slot::Is(Type::BYTEA);
pub(super) const UUID: Slot = Slot::Is(Type::UUID);
pub(super) const DATE: Slot = Slot::Is(Type::DATE);
pub(super) const TIME: Slot = Slot::Is(Type::TIME);
pub(super) const TIMESTAMP: Slot = Slot::Is(Type::TIMESTAMP);
pub(super) const TIMESTAMPTZ: Slot = Slot::Is(Type::TIMESTAMPTZ);
pub(super) const INTERVAL: Slot = Slot::Is(Type::INTERVAL);
pub(super) const JSON: Slot = Slot::Is(Type::JSON);
pub(super) const JSONB: Slot = Slot::Is(Type::JSONB);
pub(super) const RECORD: Slot = Slot::Is(Type::RECORD);
pub(super) const TEXT_ARRAY: Slot = Slot::Is(Type::TEXT.array());
pub(super) const INT4_ARRAY: Slot = Slot::Is(Type::INT4.array());
