//! `json_to_record` and its like, whose columns the query defines.

use pg_query::NodeEnum;
use pg_query::protobuf::{FuncCall, RangeFunction};
use sql_functions::cast::Coercion;
use sql_ir::{Expr, Relation, Var};
use sql_types::{Error, Result, Type, Value, bail};

use super::compute;
use super::select::check_width;
use crate::binder::{Binder, Role};
use crate::expr::Operand;
use crate::scope::{Column, Item};
use crate::tree::{required, strings};

type Field = (Var, Expr);

impl Binder<'_> {
    /// Binds a function in `FROM` that has a column definition list.
    pub(super) fn record_item(&mut self, node: &RangeFunction) -> Result<(Relation, Item)> {
        let refusal = || Error::unsupported("a column definition list for this function");
        let ([function], false) = (&node.functions[..], node.ordinality) else { return Err(refusal()) };
        let Some(NodeEnum::FuncCall(call)) = &required(contents!(function, List)?.items.first())?.node else {
            return Err(refusal());
        };
        let (None | Some("pg_catalog"), name) = self.qualified(&strings(&call.funcname))? else {
            return Err(refusal());
        };
        let (ty, elements) = match name {
            "json_to_record" => (Type::JSON, None),
            "jsonb_to_record" => (Type::JSONB, None),
            "json_to_recordset" => (Type::JSON, Some("json_array_elements")),
            "jsonb_to_recordset" => (Type::JSONB, Some("jsonb_array_elements")),
            _ => return Err(refusal()),
        };
        let (funcname, args, location) = (call.funcname.clone(), call.args.clone(), call.location);
        let plain = FuncCall { funcname, args, location, funcformat: call.funcformat, ..FuncCall::default() };
        let ([argument], true) = (&call.args[..], **call == plain) else { return Err(refusal()) };

        let operand = self.operand(argument)?;
        let given = self.describe(operand.ty());
        let Some(mut json) = self.coerce(operand, ty, Coercion::Implicit)? else {
            fail!(location, UNDEFINED_FUNCTION, "function {name}({given}) does not exist")
        };
        if !self.scopes.current().sets.is_empty() {
            bail!(FEATURE_NOT_SUPPORTED, "set-returning functions must appear at top level of FROM");
        }
        if let Some(elements) = elements {
            json = self.call_built_in(elements, vec![Operand::implied(json)])?;
        }
        let object = self.new_var(name, Role::Column)?;
        let (columns, fields) = self.defined_columns(node, &Expr::Var(object, ty))?.into_iter().unzip();
        let objects = Relation::Functions { calls: vec![(json, vec![object])], ordinality: None };
        let item = Item::new(Some(name), columns).with_alias(node.alias.as_ref())?;
        self.scopes.current().locks.forbid_name(item.name.as_deref(), "a function")?;
        Ok((compute(objects, fields), item))
    }

    /// Returns each column, and how to compute it from a JSON object.
    fn defined_columns(&mut self, node: &RangeFunction, object: &Expr) -> Result<Vec<(Column, Field)>> {
        check_width(node.coldeflist.len())?;
        let (mut fields, mut columns) = (Vec::new(), Vec::<Column>::new());
        for definition in &node.coldeflist {
            let definition = contents!(definition, ColumnDef)?;
            let (name, ty) =
                (definition.colname.as_str(), self.type_name(required(definition.type_name.as_ref())?)?);
            if definition.coll_clause.is_some() || ty.category() == 'P' || ty == Type::UNKNOWN {
                return Err(Error::unsupported("a collation or a pseudo-type in a column definition list"));
            }
            if columns.iter().any(|column| &*column.name == name) {
                bail!(DUPLICATE_COLUMN, "column name \"{name}\" specified more than once");
            }
            let arguments =
                [object.clone(), Expr::Const(Value::text(name), Type::TEXT), Expr::Const(Value::Null, ty)];
            let mut field =
                self.call_built_in("json_record_field", arguments.map(Operand::implied).into())?;
            if let Expr::Call(call) = &mut field {
                // The function applies the modifier.
                call.result = ty;
            }
            let var = self.new_var(name, Role::Column)?;
            fields.push((var, field));
            columns.push(Column { name: name.into(), value: Expr::Var(var, ty) });
        }
        Ok(columns.into_iter().zip(fields).collect())
    }
}
