//! Aggregates with `WITHIN GROUP`. Each is a function of the array of its sorted values.

use pg_query::NodeEnum;
use pg_query::protobuf::{self, FuncCall, Node};
use sql_functions::cast::Coercion;
use sql_ir::Expr;
use sql_types::{Error, Result, Type};

use super::Operand;
use super::coerce::can_coerce;
use crate::binder::Binder;
use crate::tree::{required, strings};

impl Binder<'_> {
    pub(super) fn ordered_set(&mut self, call: &FuncCall) -> Result<Expr> {
        let (schema, name) = self.qualified(&strings(&call.funcname))?;
        let refusal = || Error::unsupported(format!("this call of {name} with WITHIN GROUP"));
        let is_known =
            matches!((name, call.args.len()), ("mode", 0) | ("percentile_cont" | "percentile_disc", 1));
        let is_plain = matches!(schema, None | Some("pg_catalog")) && call.over.is_none() && !call.agg_star;
        let ([key], true) = (&call.agg_order[..], is_known && is_plain) else { return Err(refusal()) };

        let fractions = self.operands(&call.args)?;
        let volatile_calls = self.footprint.volatile_calls();
        let array_agg = NodeEnum::String(protobuf::String { sval: "array_agg".to_owned() });
        let sorted = self.function_call(&FuncCall {
            funcname: vec![Node { node: Some(array_agg) }],
            args: vec![required(contents!(key, SortBy)?.node.as_deref())?.clone()],
            agg_within_group: false,
            ..call.clone()
        })?;
        // A volatile value would be computed twice: to collect it, and to sort by it.
        if self.footprint.volatile_calls() > volatile_calls
            || !fractions.iter().all(|fraction| can_coerce(fraction.ty(), Type::FLOAT8, Coercion::Implicit))
            || name == "percentile_cont" && !can_coerce(sorted.ty(), Type::FLOAT8.array(), Coercion::Implicit)
        {
            return Err(refusal());
        }
        let arguments = [Operand::implied(sorted)].into_iter().chain(fractions).collect();
        self.call_built_in(&format!("array_{name}"), arguments)
    }
}
