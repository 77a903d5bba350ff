//! Variances and standard deviations, and the average of floats.

use sql_types::{Numeric, Result, Type, Value};

use super::{Accumulator, Peak, aggregate};
use crate::Slot::{self, Is};
use crate::cast::number::float;
use crate::{Call, Function};

const FLOAT4: Slot = Is(Type::FLOAT4);
const FLOAT8: Slot = Is(Type::FLOAT8);
const NUMERIC: Slot = Is(Type::NUMERIC);

pub(crate) const SPREADS: &[Function] = [
    spreads(&[Is(Type::INT2)], NUMERIC),
    spreads(&[Is(Type::INT4)], NUMERIC),
    spreads(&[Is(Type::INT8)], NUMERIC),
    spreads(&[NUMERIC], NUMERIC),
    spreads(&[FLOAT4], FLOAT8),
    spreads(&[FLOAT8], FLOAT8),
]
.as_flattened();

pub(crate) const AVERAGES: &[Function] = &[
    aggregate("avg", &[FLOAT4], FLOAT8, |_| Box::<Floats>::default()),
    aggregate("avg", &[FLOAT8], FLOAT8, |_| Box::<Floats>::default()),
];

const fn spreads(one: &'static [Slot], result: Slot) -> [Function; 6] {
    [
        aggregate("var_pop", one, result, |call| start(call, Spread { is_sample: false, is_root: false })),
        aggregate("var_samp", one, result, |call| start(call, Spread { is_sample: true, is_root: false })),
        aggregate("variance", one, result, |call| start(call, Spread { is_sample: true, is_root: false })),
        aggregate("stddev_pop", one, result, |call| start(call, Spread { is_sample: false, is_root: true })),
        aggregate("stddev_samp", one, result, |call| start(call, Spread { is_sample: true, is_root: true })),
        aggregate("stddev", one, result, |call| start(call, Spread { is_sample: true, is_root: true })),
    ]
}

#[derive(Clone, Copy, Default)]
struct Spread {
    /// Whether the rows are a sample, and not the whole population.
    is_sample: bool,
    /// Whether it is the standard deviation, and not the variance.
    is_root: bool,
}

impl Spread {
    /// Returns what the squared deviations are divided by, or `None` if there are too few rows.
    fn divisor(self, count: i64) -> Option<i64> {
        Some(count - i64::from(self.is_sample)).filter(|&divisor| divisor > 0)
    }
}

fn start(call: Call<'_>, spread: Spread) -> Box<dyn Accumulator> {
    if call.result == Type::NUMERIC {
        Box::new(Exact { spread, ..Exact::default() })
    } else {
        Box::new(Floats { spread: Some(spread), ..Floats::default() })
    }
}

#[derive(Default)]
struct Exact {
    spread: Spread,
    count: i64,
    sum: Numeric,
    squares: Numeric,
    peak: Peak,
}

impl Accumulator for Exact {
    fn add(&mut self, _: Call<'_>, arguments: &[Value]) -> Result<usize> {
        let number = match &arguments[0] {
            Value::Int(number) => (*number).into(),
            other => other.as_numeric()?.clone(),
        };
        self.count += 1;
        self.sum = self.sum.add(&number)?;
        self.squares = self.squares.add(&number.mul(&number)?)?;
        Ok(self.peak.raise(self.sum.size() + self.squares.size()))
    }

    fn finish(self: Box<Self>, _: Call<'_>) -> Result<Value> {
        let Some(divisor) = self.spread.divisor(self.count) else { return Ok(Value::Null) };
        let dividend = self.squares.mul(&self.count.into())?.sub(&self.sum.mul(&self.sum)?)?;
        if dividend <= Numeric::default() {
            return Ok(Value::Numeric(Numeric::default()));
        }
        let variance = dividend.div(&(i128::from(self.count) * i128::from(divisor)).into())?;
        Ok(Value::Numeric(if self.spread.is_root {
            variance.sqrt_to_scale(variance.scale())
        } else {
            variance
        }))
    }
}

/// The method of Youngs and Cramer, which rounds as PostgreSQL does.
#[derive(Default)]
struct Floats {
    /// `None` for the average.
    spread: Option<Spread>,
    count: i64,
    sum: f64,
    /// The sum of the squared deviations from the mean.
    deviations: f64,
}

impl Accumulator for Floats {
    fn add(&mut self, _: Call<'_>, arguments: &[Value]) -> Result<usize> {
        let number = arguments[0].as_float()?;
        let is_finite = self.sum.is_finite() && number.is_finite();
        self.count += 1;
        self.sum += number;
        if !is_finite {
            self.deviations = f64::NAN;
        } else if self.count > 1 {
            let count = self.count as f64;
            let distance = number * count - self.sum;
            self.deviations += distance * distance / (count * (count - 1.0));
            float(self.sum.abs().max(self.deviations), false, true)?;
        }
        Ok(0)
    }

    fn finish(self: Box<Self>, _: Call<'_>) -> Result<Value> {
        let result = match self.spread {
            None => (self.count > 0).then(|| self.sum / self.count as f64),
            Some(spread) => spread.divisor(self.count).map(|divisor| {
                let variance = self.deviations / divisor as f64;
                if spread.is_root { variance.sqrt() } else { variance }
            }),
        };
        Ok(result.map_or(Value::Null, Value::Float))
    }
}
