//! Calls of functions.

use pg_query::NodeEnum;
use pg_query::protobuf::{CoercionForm, FuncCall, Node, SqlValueFunction, SqlValueFunctionOp};
use sql_catalog::Name;
use sql_functions::cast::Coercion;
use sql_functions::resolve::{self, Resolved};
use sql_functions::{Body, Volatility};
use sql_ir::{Application, Expr};
use sql_types::{Error, Result, Scalar, SqlState, Type, Value, bail};

use super::coerce::can_coerce;
use super::{Operand, window};
use crate::binder::Binder;
use crate::tree::{required, strings};

/// PostgreSQL's limit.
const MAX_ARGUMENTS: usize = 100;

/// The parameters of `make_interval`, which is mostly called with named arguments. Each is 0 by default.
const INTERVAL_PARAMETERS: [&str; 7] = ["years", "months", "weeks", "days", "hours", "mins", "secs"];

impl Binder<'_> {
    pub(super) fn function_call(&mut self, call: &FuncCall) -> Result<Expr> {
        self.call_by_kind(call).map_err(|error| error.at(call.location))
    }

    fn call_by_kind(&mut self, call: &FuncCall) -> Result<Expr> {
        if call.agg_within_group {
            return self.ordered_set(call);
        }
        let (schema, name) = self.qualified(&strings(&call.funcname))?;
        let mark = self.variables.mark();
        let mut arguments = self.arguments(call, name)?;
        let is_built_in = match schema {
            None | Some("pg_catalog") => true,
            Some("information_schema") => name.starts_with("_pg_"),
            Some(_) => false,
        };
        if let Some(ranking) = window::ranking(name).filter(|_| is_built_in && arguments.is_empty()) {
            return self.window_call(call, name, ranking);
        }
        let types: Vec<_> = arguments.iter().map(Operand::ty).collect();
        let resolved = match schema.filter(|_| !is_built_in) {
            None => resolve::function(name, &types, sql_system::FUNCTIONS, self.names()),
            Some(schema) => self.missing_function(schema, name, &types),
        };
        if let Some(to) = self.cast_by_call(schema, name, &types, &resolved)
            && let Some(operand) = arguments.pop()
        {
            forbid_aggregate_syntax(call, name)?;
            return self.cast(operand, to);
        }
        if resolved.is_err()
            && schema.is_none()
            && let [row] = &arguments[..]
            && self.fields(&row.value).is_some_and(|fields| fields.iter().any(|(field, _)| &**field == name))
        {
            return Err(Error::unsupported(format!("writing the column {name} as a call")));
        }
        let resolved = resolved?;
        if name == "pg_typeof"
            && types.iter().any(|ty| ty.scalar == Scalar::Record)
            && !matches!(call.args[..], [Node { node: Some(NodeEnum::RowExpr(_)) }])
        {
            return Err(Error::unsupported("the row type of a table"));
        }
        if call.func_variadic && !resolved.function.variadic {
            return Err(Error::unsupported(format!("VARIADIC in a call of {name}")));
        }
        let has_keywords = call.funcformat() == CoercionForm::CoerceSqlSyntax;
        let application = Application { has_keywords, ..self.apply(resolved, arguments)? };
        if let Body::Aggregate(_) = application.function.body {
            return self.aggregate(call, application, mark);
        }
        forbid_aggregate_syntax(call, name)?;
        match application.function.body {
            Body::Set(_) => self.set_call(application, call.location),
            _ => Ok(Expr::Call(Box::new(application))),
        }
    }

    fn missing_function(&self, schema: &str, name: &str, types: &[Type]) -> Result<Resolved> {
        self.require_schema(schema)?;
        let types: Vec<_> = types.iter().map(|ty| self.describe(*ty)).collect();
        bail!(UNDEFINED_FUNCTION, "function {schema}.{name}({}) does not exist", types.join(", "))
    }

    fn arguments(&mut self, call: &FuncCall, name: &str) -> Result<Vec<Operand>> {
        if call.args.len() > MAX_ARGUMENTS {
            bail!(TOO_MANY_ARGUMENTS, "cannot pass more than {MAX_ARGUMENTS} arguments to a function");
        }
        if name == "make_interval" && call.args.len() <= INTERVAL_PARAMETERS.len() {
            return self.interval_arguments(call);
        }
        let mut arguments = self.operands(&call.args)?;
        if call.func_variadic {
            match arguments.pop().map(|last| last.value) {
                Some(Expr::Array(elements, _)) if !elements.is_empty() => {
                    arguments.extend(elements.into_iter().map(Operand::implied));
                }
                _ => return Err(Error::unsupported("VARIADIC with anything but ARRAY[…]")),
            }
        }
        Ok(arguments)
    }

    fn interval_arguments(&mut self, call: &FuncCall) -> Result<Vec<Operand>> {
        let mut arguments = INTERVAL_PARAMETERS.map(|_| None);
        let mut has_names = false;
        for (position, node) in call.args.iter().enumerate() {
            let (position, node) = match &node.node {
                Some(NodeEnum::NamedArgExpr(named)) => {
                    let Some(position) = INTERVAL_PARAMETERS.iter().position(|name| *name == named.name)
                    else {
                        bail!(
                            UNDEFINED_FUNCTION,
                            "function make_interval has no parameter \"{}\"",
                            named.name
                        )
                    };
                    has_names = true;
                    (position, required(named.arg.as_deref())?)
                }
                _ if has_names => bail!(SYNTAX_ERROR, "positional argument cannot follow named argument"),
                _ => (position, node),
            };
            if arguments[position].replace(self.operand(node)?).is_some() {
                bail!(
                    SYNTAX_ERROR,
                    "argument name \"{}\" used more than once",
                    INTERVAL_PARAMETERS[position]
                );
            }
        }
        let zero = || Operand::implied(Expr::Const(Value::Int(0), Type::INT4));
        Ok(arguments.into_iter().map(|argument| argument.unwrap_or_else(zero)).collect())
    }

    /// Returns the type to which a call such as `int4(x)` or `date(x)` casts, if it is one.
    fn cast_by_call(
        &mut self,
        schema: Option<&str>,
        name: &str,
        types: &[Type],
        resolved: &Result<Resolved>,
    ) -> Option<Type> {
        let &[from] = types else { return None };
        let has_no_function =
            resolved.as_ref().is_err_and(|error| error.state != SqlState::INVALID_SCHEMA_NAME);
        if from != Type::UNKNOWN && !has_no_function {
            return None;
        }
        let to =
            self.find_type(&Name { schema: schema.map(str::to_owned), name: name.to_owned() }).ok()??;
        (from != Type::RECORD && can_coerce(from, to, Coercion::Explicit)).then_some(to)
    }

    /// Converts the arguments for the function that was chosen.
    pub(super) fn apply(&mut self, resolved: Resolved, operands: Vec<Operand>) -> Result<Application> {
        let Resolved { function, arguments: types, result } = resolved;
        let arguments =
            operands.into_iter().zip(&types).map(|(it, ty)| self.convert(it, *ty, Coercion::Implicit));
        let arguments = arguments.collect::<Result<_>>()?;
        if function.volatility == Volatility::Volatile {
            self.footprint.count_volatile_call();
        }
        Ok(Application { function, arguments, types, result, has_keywords: false })
    }

    /// Calls a function that stands behind some syntax.
    pub(crate) fn call_built_in(&mut self, name: &str, arguments: Vec<Operand>) -> Result<Expr> {
        let types: Vec<_> = arguments.iter().map(Operand::ty).collect();
        let resolved = resolve::function(name, &types, sql_system::FUNCTIONS, self.names())?;
        Ok(Expr::Call(Box::new(self.apply(resolved, arguments)?)))
    }

    /// Binds a function that is written without parentheses, such as `CURRENT_DATE`.
    pub(super) fn value_function(&mut self, function: &SqlValueFunction) -> Result<Expr> {
        use SqlValueFunctionOp as Op;
        let name = match function.op() {
            Op::SvfopCurrentDate => "current_date",
            Op::SvfopCurrentTimestamp | Op::SvfopCurrentTimestampN => "now",
            Op::SvfopLocaltime | Op::SvfopLocaltimeN => "localtime",
            Op::SvfopLocaltimestamp | Op::SvfopLocaltimestampN => "localtimestamp",
            Op::SvfopCurrentRole | Op::SvfopCurrentUser | Op::SvfopUser => "current_user",
            Op::SvfopSessionUser => "session_user",
            Op::SvfopCurrentCatalog => "current_database",
            Op::SvfopCurrentSchema => "current_schema",
            Op::SvfopCurrentTime | Op::SvfopCurrentTimeN | Op::SqlvalueFunctionOpUndefined => {
                return Err(Error::unsupported("CURRENT_TIME, whose type is time with time zone,")
                    .at(function.location));
            }
        };
        let mut value = self.call_built_in(name, Vec::new())?;
        if let Expr::Call(call) = &mut value {
            call.has_keywords = true;
        }
        if function.typmod < 0 {
            return Ok(value);
        }
        let ty = value.ty().with_arguments(&[function.typmod])?;
        self.cast(Operand::implied(value), ty)
    }
}

fn forbid_aggregate_syntax(call: &FuncCall, name: &str) -> Result<()> {
    let syntax = match call {
        FuncCall { agg_star: true, .. } => &format!("{name}(*)"),
        FuncCall { agg_distinct: true, .. } => "DISTINCT",
        FuncCall { agg_order, .. } if !agg_order.is_empty() => "ORDER BY",
        FuncCall { agg_filter: Some(_), .. } => "FILTER",
        FuncCall { over: Some(_), .. } => {
            bail!(
                WRONG_OBJECT_TYPE,
                "OVER specified, but {name} is not a window function nor an aggregate function"
            )
        }
        _ => return Ok(()),
    };
    bail!(WRONG_OBJECT_TYPE, "{syntax} specified, but {name} is not an aggregate function")
}
