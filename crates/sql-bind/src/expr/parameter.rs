//! Parameters, whose types follow from their first use unless the client gives them.

use pg_query::protobuf::ParamRef;
use sql_ir::Expr;
use sql_types::{Result, Type, bail};

/// The protocol counts parameters in 16 bits.
const MAX_PARAMETERS: usize = u16::MAX as usize;

pub(crate) struct Parameters {
    are_allowed: bool,
    types: Vec<Type>,
    /// For each, the number of references that were bound while it had no type, and have not been given one.
    untyped: Vec<usize>,
}

impl Parameters {
    pub(crate) fn new(types: Option<&[Type]>) -> Self {
        let given = types.unwrap_or_default();
        Self { are_allowed: types.is_some(), types: given.to_vec(), untyped: vec![0; given.len()] }
    }

    pub(super) fn reference(&mut self, parameter: &ParamRef) -> Result<Expr> {
        let number = usize::try_from(parameter.number).unwrap_or(0);
        if !self.are_allowed || !(1..=MAX_PARAMETERS).contains(&number) {
            fail!(parameter.location, UNDEFINED_PARAMETER, "there is no parameter ${}", parameter.number);
        }
        if number > self.types.len() {
            self.types.resize(number, Type::UNKNOWN);
            self.untyped.resize(number, 0);
        }
        let index = number - 1;
        self.untyped[index] += usize::from(self.types[index] == Type::UNKNOWN);
        Ok(self.current(index))
    }

    /// Returns a parameter with the type that it has by now.
    pub(super) fn current(&self, index: usize) -> Expr {
        Expr::Parameter(index, self.types[index])
    }

    /// Gives a type to a reference that has none.
    pub(super) fn infer(&mut self, index: usize, ty: Type) -> Result<Expr> {
        if ![Type::UNKNOWN, ty].contains(&self.types[index]) {
            bail!(AMBIGUOUS_PARAMETER, "inconsistent types deduced for parameter ${}", index + 1);
        }
        self.types[index] = ty;
        self.untyped[index] = self.untyped[index].saturating_sub(1);
        Ok(self.current(index))
    }

    pub(crate) fn finish(self) -> Result<Vec<Type>> {
        let mut states = self.types.iter().zip(&self.untyped);
        if let Some(index) = states.position(|(ty, untyped)| *ty != Type::UNKNOWN && *untyped > 0) {
            bail!(AMBIGUOUS_PARAMETER, "could not determine data type of parameter ${}", index + 1);
        }
        if let Some(index) = self.types.iter().position(|ty| *ty == Type::UNKNOWN) {
            bail!(INDETERMINATE_DATATYPE, "could not determine data type of parameter ${}", index + 1);
        }
        Ok(self.types)
    }
}
