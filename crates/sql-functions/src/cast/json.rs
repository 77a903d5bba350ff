//! Casts between `json` and `jsonb`, and from `jsonb` to numbers and `boolean`.

use std::sync::Arc;

use sql_types::json::Json;
use sql_types::{Context, Result, Scalar, Type, Value, bail};

use super::{Coercion, cast};

pub(super) fn convert(value: &Value, from: Type, to: Type, context: Context<'_>) -> Result<Value> {
    if from.scalar == to.scalar {
        return Ok(value.clone());
    }
    if from.scalar == Scalar::Json {
        return Ok(Value::Jsonb(Arc::new(Json::parse(value.as_text()?)?)));
    }
    match (&**value.as_jsonb()?, to.scalar) {
        (json, Scalar::Json) => Ok(Value::text(json.text())),
        (Json::Null, _) => Ok(Value::Null),
        (Json::Bool(value), Scalar::Bool) => Ok(Value::Bool(*value)),
        (Json::Number(number), scalar) if scalar != Scalar::Bool => {
            cast(&Value::Numeric(number.clone()), Type::NUMERIC, to, Coercion::Explicit, context)
        }
        (json, _) => {
            let kind = if matches!(json, Json::Number(_)) { "numeric" } else { json.kind() };
            bail!(
                INVALID_PARAMETER_VALUE,
                "cannot cast jsonb {kind} to type {}",
                to.base().describe(context.names)
            )
        }
    }
}
