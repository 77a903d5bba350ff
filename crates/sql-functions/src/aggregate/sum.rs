//! Counts, sums and averages.

use sql_types::datetime::Interval;
use sql_types::{Error, Numeric, Result, Type, Value, bail};

use super::fold::fold;
use super::{Accumulator, Peak, aggregate};
use crate::Slot::{self, Any, Is};
use crate::cast::number::integer;
use crate::library::float;
use crate::{Body, Call, Function, resolve};

const INT2: Slot = Is(Type::INT2);
const INT4: Slot = Is(Type::INT4);
const INT8: Slot = Is(Type::INT8);
const FLOAT4: Slot = Is(Type::FLOAT4);
const FLOAT8: Slot = Is(Type::FLOAT8);
const NUMERIC: Slot = Is(Type::NUMERIC);
const INTERVAL: Slot = Is(Type::INTERVAL);

/// The averages of floats are with the variances, whose errors they share.
pub(crate) const FUNCTIONS: &[Function] = &[
    aggregate("count", &[], INT8, |_| Box::new(Count(0))),
    aggregate("count", &[Any], INT8, |_| Box::new(Count(0))),
    aggregate("sum", &[INT2], INT8, |_| sum::<i128>(false)),
    aggregate("sum", &[INT4], INT8, |_| sum::<i128>(false)),
    aggregate("sum", &[INT8], NUMERIC, |_| sum::<i128>(false)),
    aggregate("sum", &[NUMERIC], NUMERIC, |_| sum::<Numeric>(false)),
    aggregate("sum", &[INTERVAL], INTERVAL, |_| sum::<Interval>(false)),
    aggregate("sum", &[FLOAT4], FLOAT4, |_| fold(add_floats)),
    aggregate("sum", &[FLOAT8], FLOAT8, |_| fold(add_floats)),
    aggregate("avg", &[INT2], NUMERIC, |_| sum::<i128>(true)),
    aggregate("avg", &[INT4], NUMERIC, |_| sum::<i128>(true)),
    aggregate("avg", &[INT8], NUMERIC, |_| sum::<i128>(true)),
    aggregate("avg", &[NUMERIC], NUMERIC, |_| sum::<Numeric>(true)),
    aggregate("avg", &[INTERVAL], INTERVAL, |_| sum::<Interval>(true)),
];

struct Count(i64);

impl Accumulator for Count {
    fn add(&mut self, _: Call<'_>, _: &[Value]) -> Result<usize> {
        self.0 += 1;
        Ok(0)
    }

    fn finish(self: Box<Self>, _: Call<'_>) -> Result<Value> {
        Ok(Value::Int(self.0))
    }
}

fn add_floats(call: Call<'_>, sum: &Value, next: &Value) -> Result<Option<Value>> {
    float::add(sum.as_float()?, next.as_float()?, call.result).map(Some)
}

/// What values are added up in.
trait Total: Default + Send + Sync + 'static {
    /// Adds a value. Returns how many bytes the total then points to.
    fn include(&mut self, value: &Value) -> Result<usize>;

    fn sum(self, ty: Type) -> Result<Value>;

    fn average(self, count: i64, call: Call<'_>) -> Result<Value>;
}

fn sum<T: Total>(is_average: bool) -> Box<dyn Accumulator> {
    Box::new(Sum { total: T::default(), count: 0, is_average, peak: Peak::default() })
}

struct Sum<T> {
    total: T,
    count: i64,
    is_average: bool,
    peak: Peak,
}

impl<T: Total> Accumulator for Sum<T> {
    fn add(&mut self, _: Call<'_>, arguments: &[Value]) -> Result<usize> {
        self.count += 1;
        Ok(self.peak.raise(self.total.include(&arguments[0])?))
    }

    fn finish(self: Box<Self>, call: Call<'_>) -> Result<Value> {
        match self.count {
            0 => Ok(Value::Null),
            count if self.is_average => self.total.average(count, call),
            _ => self.total.sum(call.result),
        }
    }
}

impl Total for i128 {
    fn include(&mut self, value: &Value) -> Result<usize> {
        *self += Self::from(value.as_int()?);
        Ok(0)
    }

    fn sum(self, ty: Type) -> Result<Value> {
        if ty == Type::NUMERIC { Ok(Value::Numeric(self.into())) } else { integer(self, ty) }
    }

    fn average(self, count: i64, call: Call<'_>) -> Result<Value> {
        Numeric::from(self).average(count, call)
    }
}

impl Total for Numeric {
    fn include(&mut self, value: &Value) -> Result<usize> {
        *self = self.add(value.as_numeric()?)?;
        Ok(self.size())
    }

    fn sum(self, _: Type) -> Result<Value> {
        Ok(Value::Numeric(self))
    }

    fn average(self, count: i64, _: Call<'_>) -> Result<Value> {
        self.div(&count.into()).map(Value::Numeric)
    }
}

impl Total for Interval {
    fn include(&mut self, value: &Value) -> Result<usize> {
        let next = value.as_interval()?;
        *self = match (self.is_finite(), next.is_finite()) {
            (true, true) => {
                let (a, b) = (self.parts(), next.parts());
                Self::finite(a.0 + b.0, a.1 + b.1, a.2 + b.2)?
            }
            (true, false) => next,
            (false, false) if *self != next => bail!(DATETIME_FIELD_OVERFLOW, "interval out of range"),
            (false, _) => *self,
        };
        Ok(0)
    }

    fn sum(self, _: Type) -> Result<Value> {
        Ok(Value::Interval(self))
    }

    fn average(self, count: i64, call: Call<'_>) -> Result<Value> {
        let division =
            resolve::operator("/", &[Type::INTERVAL, Type::FLOAT8], call.environment.context().names)?;
        let Body::Scalar(divide) = division.function.body else {
            return Err(Error::internal("a division is no scalar"));
        };
        divide(call, &[Value::Interval(self), Value::Float(count as f64)])
    }
}
