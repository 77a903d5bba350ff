//! Constants.

use pg_query::protobuf::AConst;
use pg_query::protobuf::a_const::Val;
use sql_catalog::{FIRST_USER_OID, Name, ViewSource};
use sql_ir::Expr;
use sql_types::datetime::Interval;
use sql_types::{Error, Oid, Result, Scalar, Type, Value, text};

use crate::binder::Binder;

impl Binder<'_> {
    pub(super) fn literal(&mut self, constant: &AConst) -> Result<Expr> {
        Ok(match &constant.val {
            None => Expr::Const(Value::Null, Type::UNKNOWN),
            Some(Val::Ival(number)) => Expr::Const(Value::Int(number.ival.into()), Type::INT4),
            Some(Val::Fval(number)) => {
                self.number(&number.fval).map_err(|error| error.at(constant.location))?
            }
            Some(Val::Boolval(truth)) => super::boolean(truth.boolval),
            Some(Val::Sval(string)) => Expr::Const(Value::text(string.sval.as_str()), Type::UNKNOWN),
            Some(Val::Bsval(_)) => return Err(Error::unsupported("a bit string").at(constant.location)),
        })
    }

    /// Gives a number the narrowest of `integer`, `bigint` and `numeric` that can hold it.
    fn number(&self, digits: &str) -> Result<Expr> {
        let context = self.environment.context();
        if !digits.contains('.')
            && let Ok(Value::Int(number)) = text::parse(digits, Type::INT8, context)
        {
            let ty = if i32::try_from(number).is_ok() { Type::INT4 } else { Type::INT8 };
            return Ok(Expr::Const(Value::Int(number), ty));
        }
        let number = self.environment.admit(text::parse(digits, Type::NUMERIC, context)?)?;
        Ok(Expr::Const(number, Type::NUMERIC))
    }

    /// Reads a quoted literal, once its context has given it a type.
    pub(super) fn read_literal(&mut self, literal: &str, ty: Type) -> Result<Value> {
        if ty == Type::REGCLASS {
            return self.read_relation(literal);
        }
        if ty.base() == Type::INTERVAL {
            return Interval::parse_with_modifier(literal, ty.modifier).map(Value::Interval);
        }
        let is_transient = match ty.scalar {
            Scalar::TimestampTz => true,
            Scalar::Date | Scalar::Time | Scalar::Timestamp => {
                let literal = literal.to_ascii_lowercase();
                ["now", "today", "tomorrow", "yesterday"].iter().any(|word| literal.contains(word))
            }
            _ => false,
        };
        if is_transient {
            self.read_transient(literal, ty)
        } else {
            // The value can be much larger than its text, as that of `1e100000` is.
            self.environment.admit(text::parse(literal, ty, self.environment.context())?)
        }
    }

    /// In a view, a literal such as `'now'` keeps the value that it had when the view was created.
    fn read_transient(&mut self, literal: &str, ty: Type) -> Result<Value> {
        let context = self.environment.context();
        let place = |all: &[(String, Type, String)]| {
            all.binary_search_by_key(&(literal, ty), |(text, ty, _)| (text, *ty))
        };
        if let Some(view) = self.views.current()
            && let Ok(at) = place(&view.literals)
        {
            return text::parse(&view.literals[at].2, ty, context);
        }
        self.footprint.set_transient();
        let value = text::parse(literal, ty, context)?;
        if let Some(view) = self.views.dependencies()
            && let Err(at) = place(&view.literals)
        {
            view.literals.insert(at, (literal.to_owned(), ty, text::format(&value, ty, context)?));
        }
        Ok(value)
    }

    /// A view depends on a relation that it names in a literal, as in `nextval('s')`, and follows its renames.
    fn read_relation(&mut self, literal: &str) -> Result<Value> {
        // No name in FROM has an empty schema.
        let name = Name { schema: Some(String::new()), name: literal.to_owned() };
        if let Some(source) =
            self.views.current().into_iter().flat_map(|view| &view.sources).find(|source| source.name == name)
        {
            return Ok(Value::Int(source.id.into()));
        }
        let value = text::parse(literal, Type::REGCLASS, self.environment.context())?;
        let id = Oid::try_from(value.as_int()?).unwrap_or(0);
        if id >= FIRST_USER_OID && self.catalog().object(id).is_some() {
            self.views.note_source(name, |name| ViewSource {
                name,
                id,
                columns: Vec::new(),
                used: Vec::new(),
            });
        }
        Ok(value)
    }
}
